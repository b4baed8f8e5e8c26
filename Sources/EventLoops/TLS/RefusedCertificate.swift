import COpenSSL

/// Carries a refused client certificate out of the handshake, because OpenSSL discards a
/// certificate that fails verification.
///
/// One per `TLSEngine`, confined to its loop. It outlives the sessions that it observes.
final class RefusedCertificate {
    /// The ex_data index that OpenSSL reserves for the application.
    private static let sessionIndex: Int32 = 0

    private var refused: (certificate: PeerCertificate, hasTrustedChain: Bool)?

    func observe(_ session: OpaquePointer) {
        SSL_set_ex_data(session, Self.sessionIndex, Unmanaged.passUnretained(self).toOpaque())
    }

    /// Records the certificate of a failed verification, whose handshake fails in the same call.
    static func record(_ verification: OpaquePointer, hasTrustedChain: Bool) {
        let index = SSL_get_ex_data_X509_STORE_CTX_idx()
        guard let session = X509_STORE_CTX_get_ex_data(verification, index),
            let observer = SSL_get_ex_data(OpaquePointer(session), sessionIndex),
            let certificate = X509_STORE_CTX_get0_cert(verification)
        else { return }
        ERR_set_mark()
        defer { ERR_pop_to_mark() }
        Unmanaged<RefusedCertificate>.fromOpaque(observer).takeUnretainedValue().refused =
            PeerCertificate(certificate).map { ($0, hasTrustedChain) }
    }

    /// Call this after every failure, so that a certificate is never blamed for a later one.
    func takeCloseReason(_ text: String) -> CloseReason {
        guard let (certificate, isTrusted) = refused.take() else { return .handshakeFailed(text) }
        return .certificateRefused(
            "\(text) (\(certificate.label))", certificate, hasTrustedChain: isTrusted)
    }
}
