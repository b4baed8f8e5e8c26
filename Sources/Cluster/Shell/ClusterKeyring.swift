import Base
import EventLoops

/// The cluster keys of a running node, for its links and its gossip. A reload replaces them.
///
/// Shared by all threads. Invariant: the links and gossip send with the first key, and accept all.
package final class ClusterKeyring: Sendable {
    package let tls: LinkTLS
    private let keys: Guarded<[ClusterKey]>

    /// Each secret has `ClusterKey.byteCount` unpredictable bytes.
    package init(secrets: [[UInt8]]) throws(TLSError) {
        tls = try LinkTLS(clusterKeys: secrets)
        keys = Guarded(Self.derive(secrets))
    }

    package var gossipKeys: [ClusterKey] { keys.withLock { $0 } }
    package var ids: KeyIDs { KeyIDs(gossipKeys.map(\.id)) }

    /// Takes over the keys of `other`. If a key is no longer accepted, all links are opened again,
    /// so that no holder of that key stays connected.
    package func replace(with other: ClusterKeyring) {
        let retiresKey = !ids.all.allSatisfy(other.ids.all.contains)
        tls.replace(with: other.tls, closingLinks: retiresKey)
        let replacement = other.gossipKeys
        keys.withLock { $0 = replacement }
    }

    private static func derive(_ secrets: [[UInt8]]) -> [ClusterKey] {
        secrets.compactMap {
            ClusterKey(KeyedDigest.hmacSHA256(key: $0, Array("apus gossip".utf8)))
        }
    }
}
