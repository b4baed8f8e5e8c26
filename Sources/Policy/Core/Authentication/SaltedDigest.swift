import Base

/// One round of SHA over a password and a salt, as EMQX stores passwords by default. Apus verifies
/// such hashes, and never creates one.
package struct SaltedDigest: Equatable, Sendable {
    /// The hash function.
    package enum Function: String, CaseIterable, Sendable {
        case sha1
        case sha256
        case sha512

        package var byteCount: Int {
            switch self {
            case .sha1: 20
            case .sha256: 32
            case .sha512: 64
            }
        }
    }

    /// Whether the salt comes before or after the password.
    package enum SaltPosition: String, CaseIterable, Sendable {
        case prefix
        case suffix
    }

    /// Bounds a stored entry, and the bytes that each login hashes.
    package static let saltBytesMax = 128

    let function: Function
    let position: SaltPosition
    let salt: [UInt8]
    let hash: [UInt8]

    package init?(_ function: Function, _ position: SaltPosition, salt: [UInt8], hash: [UInt8]) {
        guard salt.count <= Self.saltBytesMax, hash.count == function.byteCount else { return nil }
        self.function = function
        self.position = position
        self.salt = salt
        self.hash = hash
    }

    func verify(_ password: [UInt8]) -> Bool {
        let input = position == .prefix ? salt + password : password + salt
        let derived =
            switch function {
            case .sha1: Digest.sha1(input)
            case .sha256: Digest.sha256(input)
            case .sha512: Digest.sha512(input)
            }
        return ConstantTime.equals(derived, hash)
    }
}
