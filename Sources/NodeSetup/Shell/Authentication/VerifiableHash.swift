import Policy

/// A password hash that `PasswordAuthenticator` can verify on its threads.
package protocol VerifiableHash: Sendable {
    /// Differs between any two hashes that accept different passwords.
    var text: String { get }

    /// May be slow.
    func verify(_ password: [UInt8]) -> Bool
}

extension PasswordEntry: VerifiableHash {}
