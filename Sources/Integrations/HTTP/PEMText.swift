import COpenSSL

/// Checks the contents of PEM files before libcurl gets them, so that a mistake is reported at
/// once and not at the first connection.
package enum PEMText {
    /// Whether there is at least one certificate, and none is damaged.
    package static func hasCertificates(_ bytes: [UInt8]) -> Bool { certificateCount(bytes) > 0 }

    /// Zero if a certificate is damaged.
    static func certificateCount(_ bytes: [UInt8]) -> Int {
        var count = 0
        let isIntact = reading(bytes) { input in
            while let certificate = PEM_read_bio_X509(input, nil, noPassword, nil) {
                X509_free(certificate)
                count += 1
            }
            return apus_tls_error_reason(ERR_peek_last_error()) == PEM_R_NO_START_LINE
        }
        return isIntact ? count : 0
    }

    /// Whether there is a private key that needs no password.
    package static func hasPrivateKey(_ bytes: [UInt8]) -> Bool {
        reading(bytes) { input in
            let key = PEM_read_bio_PrivateKey(input, nil, noPassword, nil)
            EVP_PKEY_free(key)
            return key != nil
        }
    }

    /// Whether the first private key belongs to the first certificate.
    package static func hasKeyOfCertificate(_ bytes: [UInt8]) -> Bool {
        reading(bytes) { input in
            guard let certificate = PEM_read_bio_X509(input, nil, noPassword, nil) else {
                return false
            }
            defer { X509_free(certificate) }
            return reading(bytes) { input in
                let key = PEM_read_bio_PrivateKey(input, nil, noPassword, nil)
                defer { EVP_PKEY_free(key) }
                return key != nil && X509_check_private_key(certificate, key) == 1
            }
        }
    }

    /// Keeps OpenSSL from prompting on the terminal.
    private static let noPassword:
        @convention(c) (UnsafeMutablePointer<CChar>?, Int32, Int32, UnsafeMutableRawPointer?) ->
            Int32 = { _, _, _, _ in -1 }

    private static func reading(_ bytes: [UInt8], _ body: (OpaquePointer) -> Bool) -> Bool {
        bytes.withUnsafeBytes { buffer in
            defer { ERR_clear_error() }
            guard let count = Int32(exactly: buffer.count),
                let input = apus_tls_memory(buffer.baseAddress, count)
            else { return false }
            defer { BIO_free(input) }
            return body(input)
        }
    }
}
