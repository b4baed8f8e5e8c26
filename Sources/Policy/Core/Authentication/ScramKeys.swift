import Base

/// The two keys that a SCRAM-SHA-256 server stores for a password (RFC 5802, section 3).
package struct ScramKeys: Equatable, Sendable {
    /// StoredKey, which is H(ClientKey). Used to verify that the client knows the password.
    package var stored: [UInt8]
    /// ServerKey. Used to prove to the client that the server knows the password.
    package var server: [UInt8]

    /// Derives the keys. Deliberately slow. Returns nil if the parameters are out of range.
    package init?(password: [UInt8], salt: [UInt8], iterations: Int) {
        guard
            let salted = KeyedDigest.pbkdf2SHA256(
                password: password, salt: salt, iterations: iterations)
        else { return nil }
        let client = KeyedDigest.hmacSHA256(key: salted, Array("Client Key".utf8))
        stored = Digest.sha256(client)
        server = KeyedDigest.hmacSHA256(key: salted, Array("Server Key".utf8))
    }
}
