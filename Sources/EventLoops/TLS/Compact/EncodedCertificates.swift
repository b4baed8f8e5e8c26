import COpenSSL

/// A client's certificate and its intermediate certificates as concatenated DER, which takes a
/// fraction of the memory of their parsed form. Empty if the client presented none. The
/// `SentAuthorities` of a resumed session follow, as in its ticket.
///
/// Bounded by `TLSServerOptions.chainBytesMax` and `chainDepthMax`.
struct EncodedCertificates {
    private var bytes: [UInt8] = []

    /// Returns nil if memory runs out.
    init?(of ssl: OpaquePointer) {
        guard let own = SSL_get0_peer_certificate(ssl) else { return }
        var parts: [[UInt8]] = []
        for certificate in [own] + OpenSSLStack.elements(of: SSL_get_peer_cert_chain(ssl)) {
            guard let der = PeerCertificate.der(of: certificate) else { return nil }
            if !parts.contains(der) { parts.append(der) }
        }
        if SSL_session_reused(ssl) == 1 {
            parts.append(TicketDecision(session: SSL_get_session(ssl))?.chain ?? [])
        }
        bytes.reserveCapacity(parts.reduce(0) { $0 + $1.count })
        for part in parts { bytes += part }
    }

    var isEmpty: Bool { bytes.isEmpty }

    /// The client's own certificate, without the cost of parsing it.
    var own: [UInt8]? {
        bytes.withUnsafeBufferPointer { all in
            guard let start = all.baseAddress, !all.isEmpty else { return nil }
            var (contents, length) = (Optional(start), 0)
            var (tag, tagClass) = (Int32(0), Int32(0))
            _ = ASN1_get_object(&contents, &length, &tag, &tagClass, all.count)
            return contents.map { Array(all.prefix($0 - start + length)) }
        }
    }

    /// Calls `body` with the client's certificate and all certificates. Returns nil without one.
    func withParsed<Result>(_ body: (OpaquePointer, IntermediateChain) -> Result) -> Result? {
        let chain = bytes.withUnsafeBytes { IntermediateChain(encoded: $0) }
        defer { withExtendedLifetime(chain) {} }
        return OpenSSLStack.elements(of: chain.stack).first.map { body($0, chain) }
    }
}
