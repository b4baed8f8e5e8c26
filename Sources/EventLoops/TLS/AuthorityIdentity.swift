import COpenSSL

/// What makes a CA: its subject and its key. The certificates of a renewed or cross-signed CA have
/// one identity, and two CAs with one name have two.
package struct AuthorityIdentity: Hashable, Sendable {
    /// OpenSSL's hash of the canonical subject. Only the holder of the key gains from a collision.
    private let subject: UInt
    /// The public key in DER. It includes the curve, because anybody can define a curve on which
    /// they know the private key of a given point.
    private let key: [UInt8]

    /// Returns nil if memory runs out.
    init?(_ certificate: OpaquePointer) {
        let publicKey = X509_get_X509_PUBKEY(certificate)
        guard let key = [UInt8](encodedBy: { i2d_X509_PUBKEY(publicKey, $0) }) else { return nil }
        self.key = key
        subject = X509_subject_name_hash(certificate)
    }
}

extension [UInt8] {
    /// The DER that one of OpenSSL's `i2d` functions writes. Returns nil if it fails.
    init?(encodedBy encode: (UnsafeMutablePointer<UnsafeMutablePointer<UInt8>?>?) -> Int32) {
        let count = encode(nil)
        guard count > 0 else { return nil }
        self.init(repeating: 0, count: Int(count))
        let written = withUnsafeMutableBufferPointer { buffer in
            var target = buffer.baseAddress
            return encode(&target)
        }
        guard written == count else { return nil }
    }
}
