import Policy

/// What a file says about a user's password.
package enum ImportedCredential: Equatable, Sendable {
    case hashed(PasswordEntry)
    case plain(String)
    /// The file lists only names.
    case absent

    /// What the operator says about a file, because the file cannot show it.
    package struct Terms: Sendable {
        /// The function of hexadecimal hashes, and the position of their salts.
        package var digest: SaltedDigest.Function?
        package var saltPosition: SaltedDigest.SaltPosition?
        /// Whether the plain passwords are random, so that they can have the fast hash.
        package var areRandom = false

        package init() {}
    }

    /// The length of a 128-bit digest in base64.
    private static let digestCharactersMin = 22

    /// Reads a value that is labelled as a password. Databases often keep hashes under that name.
    init(password: String, salt: String, _ terms: Terms, _ line: TextLine) throws(PolicyFileError) {
        guard (1...PasswordEntry.passwordBytesMax).contains(password.utf8.count) else {
            throw line.error(
                password.isEmpty ? "has no password" : "has a password that is too long for MQTT",
                "correct or remove the line")
        }
        if !salt.isEmpty || terms.digest != nil || Self.looksHashed(password) {
            try self.init(hash: password.trimmed, salt: salt, terms, line)
        } else if !terms.areRandom {
            self = .plain(password)
        } else if let secret = DeviceSecret(existing: password) {
            self = .hashed(secret.entry)
        } else {
            throw line.error(
                "has a password of fewer than \(DeviceSecret.bytesMin) bytes, which is not safe "
                    + "with a fast hash", "import it without --random-secrets")
        }
    }

    /// Reads a hash. One in the format of a password file contains its salt.
    init(hash: String, salt: String, _ terms: Terms, _ line: TextLine) throws(PolicyFileError) {
        if let entry = PasswordEntry(text: hash) {
            self = .hashed(entry)
            return
        }
        guard let bytes = hash.hexDecoded else {
            throw line.error(
                "has a hash of an unknown form or with parameters out of range",
                "use bcrypt up to cost \(BcryptHash.costs.upperBound), hexadecimal SHA, or a hash "
                    + "of Apus or mosquitto")
        }
        guard let function = terms.digest,
            let position = terms.saltPosition ?? (salt.isEmpty ? .suffix : nil)
        else {
            throw line.error(
                "has a hexadecimal hash, which does not show how it was computed",
                "give --digest and --salt-position, as in EMQX's password_hash_algorithm")
        }
        guard let digest = SaltedDigest(function, position, salt: Array(salt.utf8), hash: bytes)
        else {
            throw line.error(
                "has a hash of \(bytes.count) bytes and a salt of \(salt.utf8.count)",
                "--digest \(function.rawValue) needs a hash of \(function.byteCount) bytes and a "
                    + "salt of at most \(SaltedDigest.saltBytesMax)")
        }
        self = .hashed(.salted(digest))
    }

    /// Whether the text has the form `$scheme$...$...`. If a damaged or unknown hash were taken for
    /// a password, whoever has read the hash could log in.
    private static func looksHashed(_ text: String) -> Bool {
        guard text.hasPrefix("$") else { return false }
        if BcryptHash.hasPrefix(text) || PasswordEntry(text: text) != nil { return true }
        let parts = text.split(separator: "$")
        return parts.count >= 3 && parts[parts.count - 1].count >= digestCharactersMin
            && parts[0].allSatisfy { $0.isLowercase || $0.isNumber || $0 == "-" }
    }
}
