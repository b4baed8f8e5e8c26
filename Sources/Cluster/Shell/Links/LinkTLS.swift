import Base
import EventLoops

/// The TLS configuration of the links, based either on a shared cluster key or on certificates.
///
/// ```swift
///   let tls = try LinkTLS(clusterKeys: [key])  // or LinkTLS(accepting:opening:serverName:)
///   var listener = ListenerOptions(address: …)
///   listener.tls = tls.accepting               // the links listener
///   links = LinkEndpoint(…, tls: tls)          // on every loop
/// ```
package struct LinkTLS: Sendable {
    /// The context for the links listener.
    package var accepting: TLSContextStore
    /// The context for outgoing connections. It is replaced on reload; open links keep the old one.
    package var opening: TLSContextStore
    /// The name that every node's certificate must contain. If nil, any certificate signed by a
    /// trusted CA is accepted. Ignored if the nodes share a key.
    package var serverName: String?
    private let closings = Guarded(0)

    /// Uses certificates. `accepting` must require a client certificate
    /// (`ClientCertificates.required`) and `opening` must present one; otherwise anyone can
    /// connect.
    package init(accepting: TLSContextStore, opening: TLSContextStore, serverName: String? = nil) {
        self.accepting = accepting
        self.opening = opening
        self.serverName = serverName
    }

    /// Uses pre-shared keys of 32 unpredictable bytes. Any holder of a key counts as a node of the
    /// cluster. Outgoing links use the first key. All keys are accepted, so that a key can be
    /// rotated one node at a time.
    package init(clusterKeys: [[UInt8]]) throws(TLSError) {
        let keys = try Self.derive(clusterKeys)
        accepting = TLSContextStore(try TLSContext.sharing(keys, isServer: true))
        opening = TLSContextStore(try TLSContext.sharing(keys, isServer: false))
    }

    /// Rises whenever the open links must be closed. Each loop compares it when its timer fires.
    var generation: Int { closings.withLock { $0 } }

    /// Makes new links use the contexts of `other`.
    package func replace(with other: LinkTLS, closingLinks: Bool) {
        accepting.replace(with: other.accepting.current)
        opening.replace(with: other.opening.current)
        if closingLinks { closings.withLock { $0 += 1 } }
    }

    /// Derives an identity and a secret from each key with a single block of HKDF-Expand (RFC
    /// 5869), because the cluster key is also used for other purposes.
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
