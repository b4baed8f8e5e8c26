import COpenSSL

/// The hash functions with which other brokers store passwords. A result is nil if OpenSSL refuses
/// the function, as it does MD5 in FIPS mode.
enum DigestFunction: String, Sendable {
    case md5, sha1, sha224, sha256, sha384, sha512

    var byteCount: Int { Int(EVP_MD_get_size(handle)) }

    func digest(_ bytes: [UInt8]) -> [UInt8]? {
        var digest = [UInt8](repeating: 0, count: byteCount)
        return Self.succeeded(EVP_Digest(bytes, bytes.count, &digest, nil, handle, nil))
            ? digest : nil
    }

    /// Deliberately slow (RFC 8018).
    func pbkdf2(_ password: [UInt8], salt: [UInt8], iterations: Int, count: Int) -> [UInt8]? {
        var key = [UInt8](repeating: 0, count: count)
        let status = PKCS5_PBKDF2_HMAC(
            password.map { CChar(truncatingIfNeeded: $0) }, Int32(password.count), salt,
            Int32(salt.count), Int32(iterations), handle, Int32(count), &key)
        return Self.succeeded(status) ? key : nil
    }

    /// An error that stayed in the thread's queue would fail its next TLS call.
    private static func succeeded(_ status: Int32) -> Bool {
        if status != 1 { ERR_clear_error() }
        return status == 1
    }

    private var handle: OpaquePointer? {
        switch self {
        case .md5: EVP_md5()
        case .sha1: EVP_sha1()
        case .sha224: EVP_sha224()
        case .sha256: EVP_sha256()
        case .sha384: EVP_sha384()
        case .sha512: EVP_sha512()
        }
    }
}
