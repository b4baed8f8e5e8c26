import Base
import EventLoops

/// How links are sealed, by a key that all nodes have or by certificates.
///
/// ```swift
/// let tls = try LinkTLS(clusterKeys: [key])         // or LinkTLS(accepting:opening:serverName:)
/// var listener = ListenerOptions(address: …)
/// listener.tls = tls.accepting                      // the links' listener
/// links = LinkDesk(…, tls: tls)                     // every loop's desk
/// ```
package struct LinkTLS: Sendable {
    /// For the links' listener.
    package var accepting: TLSContextStore
    /// For connections that we open. Swapped at a reload; open links keep what they have.
    package var opening: TLSContextStore
    /// What the certificate of every node bears; nil takes any that the authorities signed.
    /// Not read where the nodes share a key.
    package var serverName: String?

    /// By certificates: `accepting` asks for one (`ClientCertificates.required`) and `opening`
    /// shows one, or strangers are let in.
    package init(accepting: TLSContextStore, opening: TLSContextStore, serverName: String? = nil) {
        self.accepting = accepting
        self.opening = opening
        self.serverName = serverName
    }

    /// By a key of 32 unpredictable bytes: who has it is a node of the cluster. Links are opened
    /// with the first; the others are taken too, so that a key can be changed node by node.
    package init(clusterKeys: [[UInt8]]) throws(TLSError) {
        let keys = try Self.derive(clusterKeys)
        accepting = TLSContextStore(try TLSContext.sharing(keys, isServer: true))
        opening = TLSContextStore(try TLSContext.sharing(keys, isServer: false))
    }

    /// The same key may serve other ends: each has a secret of its own, derived as by HKDF-Expand
    /// (RFC 5869) with one block.
    private static func derive(_ keys: [[UInt8]]) throws(TLSError) -> [TLSSharedKey] {
        var derived: [TLSSharedKey] = []
        for key in keys {
            guard key.count == TLSSharedKey.secretByteCount else {
                throw TLSError(
                    file: "", problem: "the cluster key has \(key.count) bytes",
                    remedy: "give \(TLSSharedKey.secretByteCount) random bytes")
            }
            func expand(_ purpose: String) -> [UInt8] {
                KeyedDigest.hmacSHA256(key: key, Array(purpose.utf8) + [1])
            }
            derived.append(
                TLSSharedKey(
                    identity: Array(expand("apus links identity").prefix(8)),
                    secret: expand("apus links secret")))
        }
        return derived
    }
}
