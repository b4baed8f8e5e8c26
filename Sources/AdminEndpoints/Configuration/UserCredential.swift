import Admin
import Base
import Policy

/// The password of a user in a request: given, given as a hash, or generated.
struct UserCredential {
    let entry: PasswordEntry
    /// The generated secret, which only the response may contain.
    private(set) var secret: String?

    init(
        password: String?, hash: String?, generates: Bool, algorithm: PasswordEntry.Algorithm,
        _ request: AdminRequest
    ) async throws(Problem) {
        guard [password != nil, hash != nil, generates].count(where: { $0 }) == 1 else {
            throw .invalidRecord("give exactly one of 'password', 'passwordHash' and 'generate'")
        }
        if let password {
            entry = try await Self.hash(password, algorithm, request)
        } else if let hash {
            entry = try Self.parse(hash, request.caller)
        } else {
            let generated = DeviceSecret(random: SecureRandom.bytes)
            entry = generated.entry
            secret = generated.text
        }
    }

    private static func hash(
        _ password: String, _ algorithm: PasswordEntry.Algorithm, _ request: AdminRequest
    ) async throws(Problem) -> PasswordEntry {
        guard (1...PasswordEntry.passwordBytesMax).contains(password.utf8.count) else {
            throw .member("password", "a string of 1 to \(PasswordEntry.passwordBytesMax) bytes")
        }
        let deadline = request.client.deadline
        return try await SlowWork.run(for: request.caller) { () throws(Problem) in
            // Under a flood of requests, do not hash for those that have already timed out.
            guard .current < deadline,
                let entry = PasswordEntry.make(
                    algorithm, password: Array(password.utf8),
                    salt: SecureRandom.bytes(PasswordEntry.saltCount))
            else { throw .busy }
            return entry
        }
    }

    private static func parse(_ hash: String, _ caller: Caller) throws(Problem) -> PasswordEntry {
        guard let entry = PasswordEntry(text: hash) else {
            throw .invalidRecord(
                "'passwordHash' has an unknown form or parameters out of range; use bcrypt, or a "
                    + "hash from a password file of Apus or mosquitto")
        }
        if let tenant = caller.tenant, let excess = TenantHashLimits.excess(of: entry) {
            throw Problem(
                .forbidden, "tenantForbidden",
                "'passwordHash' has \(excess), which is too slow to verify for a key of tenant "
                    + "'\(tenant)'; send 'password' instead, or use a key that has no tenant")
        }
        return entry
    }
}
