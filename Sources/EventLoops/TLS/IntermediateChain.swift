import COpenSSL

/// The CA certificates between a client's certificate and its trust anchor.
///
/// A session ticket holds only the client's own certificate, and a resuming client sends no
/// certificates. The chain is therefore part of its `TicketDecision`, as concatenated DER
/// certificates, without those that the listener's CA file has. One byte of `SentAuthorities` may
/// follow. Bounded by `TLSServerOptions.chainDepthMax`. An instance is used within one call on one
/// loop.
final class IntermediateChain {
    /// OpenSSL's stack of the certificates; it holds one reference to each.
    let stack: OpaquePointer?
    /// Nil if the client may have sent every intermediate CA of the listener.
    private(set) var sent: SentAuthorities?

    init(encoded: UnsafeRawBufferPointer) {
        stack = OPENSSL_sk_new_null()
        guard let start = encoded.baseAddress?.assumingMemoryBound(to: UInt8.self) else { return }
        let count = encoded.count
        var next: UnsafePointer<UInt8>? = start
        while let position = next, start + count - position > 1,
            let certificate = d2i_X509(nil, &next, start + count - position)
        {
            add(certificate)
        }
        if let next, start + count - next == 1 { sent = SentAuthorities(bits: next.pointee) }
    }

    deinit {
        for certificate in OpenSSLStack.elements(of: stack) { X509_free(certificate) }
        OPENSSL_sk_free(stack)
    }

    /// Adds certificates that the caller keeps.
    func include(_ certificates: [OpaquePointer]) {
        for certificate in certificates {
            X509_up_ref(certificate)
            add(certificate)
        }
    }

    /// Takes ownership of the caller's reference.
    private func add(_ certificate: OpaquePointer) {
        if OPENSSL_sk_push(stack, UnsafeRawPointer(certificate)) <= 0 { X509_free(certificate) }
    }

    /// Returns nil if memory runs out.
    static func encode(_ chain: [OpaquePointer], _ sent: SentAuthorities?) -> [UInt8]? {
        var bytes: [UInt8] = []
        for certificate in chain {
            guard let der = PeerCertificate.der(of: certificate) else { return nil }
            bytes += der
        }
        if let sent { bytes.append(sent.bits) }
        return bytes
    }
}
