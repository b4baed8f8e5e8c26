import Base

/// A random password. Nobody can guess it, so one round of SHA-256 protects it as well as a slow
/// hash would, and an event loop can verify it.
package struct DeviceSecret: Sendable {
    /// The shortest secret from another generator that may get the fast hash.
    package static let bytesMin = 20
    /// The log recognizes and masks a secret by this prefix, also if it is sent as a user name.
    private static let prefix = "apus_"
    /// Each character has 5 random bits, which makes 160.
    private static let characterCount = 32
    /// Needs no quoting in a shell, a URL or CSV, and omits letters that look like digits.
    private static let alphabet = Array("0123456789abcdefghjkmnpqrstvwxyz".utf8)

    package let text: String

    /// `random` returns the requested number of unpredictable bytes.
    package init(random: (Int) -> [UInt8]) {
        let characters = random(Self.characterCount).map { Self.alphabet[Int($0 % 32)] }
        text = Self.prefix + String(decoding: characters, as: UTF8.self)
    }

    /// Takes a password that the operator declares to be random. Returns nil if it is too short.
    package init?(existing text: String) {
        guard text.utf8.count >= Self.bytesMin else { return nil }
        self.text = text
    }

    package var entry: PasswordEntry { .secret(hash: Digest.sha256(Array(text.utf8))) }
}
