import COpenSSL

/// A protocol version and AEAD cipher whose records Apus can frame.
///
/// ```
///   TLS 1.3:  23 | 3 3 | length u16 | encrypted (content | type | zeros) | tag
///   TLS 1.2:  type | 3 3 | length u16 | explicit nonce u64, AES only | encrypted content | tag
/// ```
package struct RecordSuite {
    enum Cipher: Int, CaseIterable {
        case aes128, aes256, chacha20

        var name: String {
            switch self {
            case .aes128: "AES-128-GCM"
            case .aes256: "AES-256-GCM"
            case .chacha20: "ChaCha20-Poly1305"
            }
        }
    }

    static var headerBytes: Int { 5 }
    static var tagBytes: Int { 16 }
    /// The most content that TLS allows in one record.
    static var plaintextBytesMax: Int { 16_384 }

    /// The most content in one record of a connection, whose client may have asked for less.
    static func contentBytesMax(of ssl: OpaquePointer) -> Int {
        let code = SSL_SESSION_get_max_fragment_length(SSL_get_session(ssl))
        return (1...4).contains(code) ? 256 << Int(code) : plaintextBytesMax
    }

    let cipher: Cipher
    let isTLS13: Bool

    /// Returns nil if the connection has negotiated anything else.
    init?(of ssl: OpaquePointer) {
        isTLS13 = SSL_version(ssl) == TLS1_3_VERSION
        guard isTLS13 || SSL_version(ssl) == TLS1_2_VERSION else { return nil }
        switch SSL_CIPHER_get_cipher_nid(SSL_get_current_cipher(ssl)) {
        case NID_aes_128_gcm: cipher = .aes128
        case NID_aes_256_gcm: cipher = .aes256
        case NID_chacha20_poly1305: cipher = .chacha20
        default: return nil
        }
    }

    var keyBytes: Int { cipher == .aes128 ? 16 : 32 }
    var secretBytes: Int { cipher == .aes256 || !isTLS13 ? 48 : 32 }
    var explicitNonceBytes: Int { isTLS13 || cipher == .chacha20 ? 0 : 8 }
    /// The part of the nonce that is derived with the key.
    var vectorBytes: Int { 12 - explicitNonceBytes }
    var contentOffset: Int { Self.headerBytes + explicitNonceBytes }
    /// The bytes that a record without padding adds to its content.
    package var overhead: Int { contentOffset + (isTLS13 ? 1 : 0) + Self.tagBytes }

    func derive(
        _ count: Int, into target: UnsafeMutableRawPointer, from secret: UnsafeRawPointer,
        context: [UInt8]
    ) -> Bool {
        apus_tls_derive(
            isTLS13 ? TLS1_3_VERSION : TLS1_2_VERSION, cipher == .aes256 ? "SHA384" : "SHA256",
            secret, secretBytes, context, context.count, target, count) == 1
    }
}
