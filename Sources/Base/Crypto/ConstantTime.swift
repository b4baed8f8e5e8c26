import COpenSSL

/// Comparisons whose running time does not reveal how many leading bytes matched.
package enum ConstantTime {
    /// Returns true if the bytes are equal. The timing may reveal only the length, which is not
    /// secret.
    package static func equals(_ left: [UInt8], _ right: [UInt8]) -> Bool {
        guard left.count == right.count else { return false }
        return CRYPTO_memcmp(left, right, left.count) == 0
    }
}
