import Base
import CCrypt

/// A bcrypt hash from another system. Apus verifies such hashes, and never creates one.
///
/// ```
///   $2b$ | cost: 2 digits | $ | salt: 22 characters | digest: 31 characters
/// ```
package struct BcryptHash: Equatable, Sendable {
    /// Each step doubles the time. The highest cost takes seconds.
    package static let costs = 4...16
    /// bcrypt ignores the rest of a longer password.
    private static let passwordBytesMax = 72
    private static let textBytes = 60
    private static let digestBytes = 31
    private static let alphabet = Set(
        "./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789".utf8)

    let text: String
    package let cost: Int

    /// Whether the text begins like a bcrypt hash.
    package static func hasPrefix(_ text: String) -> Bool {
        ["$2a$", "$2b$", "$2y$"].contains { text.utf8.starts(with: $0.utf8) }
    }

    init?(text: String) {
        let bytes = Array(text.utf8)
        guard bytes.count == Self.textBytes, Self.hasPrefix(text), bytes[6] == UInt8(ascii: "$"),
            (bytes[4..<6] + bytes[7...]).allSatisfy(Self.alphabet.contains),
            let cost = Int(String(decoding: bytes[4..<6], as: UTF8.self)), Self.costs.contains(cost)
        else { return nil }
        self.text = text
        self.cost = cost
    }

    var digest: [UInt8] { Array(text.utf8.suffix(Self.digestBytes)) }

    /// Deliberately slow.
    func verify(_ password: [UInt8]) -> Bool {
        let phrase = password.prefix(Self.passwordBytesMax).map { CChar(bitPattern: $0) } + [0]
        var derived = [UInt8](repeating: 0, count: Self.textBytes)
        // libcrypt stops at a NUL, so it would accept the password with anything after one.
        return apus_crypt(phrase, text, &derived, Self.textBytes) && !password.contains(0)
            && ConstantTime.equals(Array(derived.suffix(Self.digestBytes)), digest)
    }
}
