import COpenSSL

/// The CA certificates between a client's certificate and its trust anchor.
///
/// A session ticket holds the client's own certificate only, and a client that resumes sends none.
/// So the chain travels in the ticket's application data, as one DER certificate after the other.
/// Bounded by `TLSServerOptions.chainDepthMax`. Used within one call on one loop.
final class IntermediateChain {
    /// OpenSSL's stack of the certificates; it holds one reference to each.
    let stack: OpaquePointer?

    /// The chain of an established connection, resumed or not.
    convenience init(connection: OpaquePointer) {
        self.init(session: SSL_get_session(connection))
        for certificate in Self.certificates(in: SSL_get_peer_cert_chain(connection)) {
            X509_up_ref(certificate)
            add(certificate)
        }
    }

    /// The chain that `store` has put into a session.
    init(session: OpaquePointer?) {
        stack = OPENSSL_sk_new_null()
        var data: UnsafeMutableRawPointer?
        var count = 0
        guard let session, SSL_SESSION_get0_ticket_appdata(session, &data, &count) == 1, let data
        else { return }
        let start = UnsafePointer(data.assumingMemoryBound(to: UInt8.self))
        var next: UnsafePointer<UInt8>? = start
        while let position = next, position < start + count,
            let certificate = d2i_X509(nil, &next, start + count - position)
        {
            add(certificate)
        }
    }

    deinit {
        for certificate in Self.certificates(in: stack) { X509_free(certificate) }
        OPENSSL_sk_free(stack)
    }

    /// Takes over the reference.
    private func add(_ certificate: OpaquePointer) {
        if OPENSSL_sk_push(stack, UnsafeRawPointer(certificate)) <= 0 { X509_free(certificate) }
    }

    /// Puts the chain that the handshake verified into its session. A resumed session keeps the
    /// chain that it has. False if memory is short.
    static func store(of connection: OpaquePointer) -> Bool {
        let chain = certificates(in: SSL_get0_verified_chain(connection)).dropFirst().dropLast()
        if chain.isEmpty { return true }
        var bytes: [UInt8] = []
        for certificate in chain {
            guard let der = PeerCertificate.der(of: certificate) else { return false }
            bytes += der
        }
        return SSL_SESSION_set1_ticket_appdata(SSL_get_session(connection), bytes, bytes.count) == 1
    }

    /// The members of one of OpenSSL's stacks, without new references.
    static func certificates(in stack: OpaquePointer?) -> [OpaquePointer] {
        (0..<max(OPENSSL_sk_num(stack), 0)).compactMap {
            OpaquePointer(OPENSSL_sk_value(stack, $0))
        }
    }
}
