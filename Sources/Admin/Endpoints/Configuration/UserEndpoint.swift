import Base
import NIOCore
import Policy

/// Endpoints for the users of the authentication method `store`. No response, error or audit event
/// contains a password or its hash.
enum UserEndpoint {
    static let routes = [
        Route("GET", "/api/v1/users", role: .viewer, scope: .tenant, list),
        Route("GET", "/api/v1/users/{name}", role: .viewer, scope: .tenant, show),
        Route("PUT", "/api/v1/users/{name}", role: .admin, scope: .tenant, put),
        Route("DELETE", "/api/v1/users/{name}", role: .admin, scope: .tenant, delete),
        Route("POST", "/api/v1/import/users", role: .admin, scope: .tenant, importUsers),
    ]

    /// The most passwords that one import hashes, so that it ends within the request timeout.
    private static let importPasswordsMax = 100
    /// The longest password that a CONNECT packet can carry.
    private static let passwordBytesMax = 65_535
    private static let saltBytes = 16
    private static let warningsMax = 20

    private struct PutBody: Decodable {
        var password: String?
        var passwordHash: String?
        var algorithm: String?
        var tenant: String?
    }

    private struct ImportBody: Decodable {
        struct User: Decodable {
            var name: String
            var tenant: String?
            var password: String?
            var passwordHash: String?
        }

        var users: [User]
    }

    private struct View: Encodable {
        let name: String
        let tenant: String
        let algorithm: String
        let revision: UInt64
        var warnings: [String]?

        init(_ user: StoredUser, _ revision: UInt64) {
            name = user.name
            tenant = user.tenant.text
            algorithm =
                switch user.password {
                case .scrypt: "scrypt"
                case .pbkdf2: "pbkdf2"
                case .scram: "scram"
                case .mosquitto: "mosquitto"
                case .sha512: "sha512"
                case .argon2id: "argon2id"
                }
            self.revision = revision
        }
    }

    private static func subject(_ name: String, _ tenant: TenantName) -> String {
        "user '\(name)' of tenant '\(tenant)'"
    }

    /// The name in the path. One that cannot be stored is not found.
    private static func existingName(
        _ request: AdminRequest, _ tenant: TenantName
    ) throws(Problem) -> String {
        let name = request.parameters[0]
        guard name.utf8.count <= StoredLimits.nameBytesMax else {
            throw .notFound(subject(name, tenant))
        }
        return name
    }

    static func list(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant", "prefix", "limit", "cursor")
        return try request.page(of: StoredUser.self, in: .only(request.tenant())) {
            View($0.record, $0.revision)
        }
    }

    static func show(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant")
        let (name, tenant) = (request.parameters[0], try request.tenant())
        guard let found = try request.storedConfiguration().user(name, in: tenant) else {
            throw .notFound(subject(name, tenant))
        }
        var view = View(found.record, found.revision)
        view.warnings = warnings([found.record], request)
        return .versioned(view, found.revision)
    }

    static func put(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant")
        let standard = try request.tenant()
        let (name, body) = (request.parameters[0], try request.decode(PutBody.self))
        let tenant = try request.tenantOrCluster(inBody: body.tenant) ?? standard
        guard let algorithm = PasswordEntry.Algorithm(rawValue: body.algorithm ?? "scrypt") else {
            throw .member("algorithm", "one of scrypt, pbkdf2, scram")
        }
        if let problem = PasswordTable.problem(withUser: name) { throw .invalidRecord(problem) }
        let password = try await entry(body.password, body.passwordHash, algorithm, request)
        let user = StoredUser(tenant: tenant, name: name, password: password)
        let applied = try await request.put(user, subject(name, tenant))
        var view = View(user, applied.revision)
        view.warnings = warnings([user], request)
        return applied.response(view)
    }

    static func delete(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant")
        let tenant = try request.tenant()
        let name = try existingName(request, tenant)
        return try await request.delete(.user(name, in: tenant), subject(name, tenant))
    }

    static func importUsers(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant")
        let standard = try request.tenant()
        let items = try request.decode(ImportBody.self).users
        try Problem.checkImportSize("users", items.count)
        guard items.count(where: { $0.password != nil }) <= importPasswordsMax else {
            throw .invalidRecord(
                "more than \(importPasswordsMax) users have a password; send smaller batches, or "
                    + "send passwordHash")
        }
        var (users, batch) = ([StoredUser](), [StoredChange]())
        for (index, item) in items.enumerated() {
            do throws(Problem) {
                let tenant = try request.tenant(named: item.tenant ?? standard.text)
                let password = try await entry(item.password, item.passwordHash, .scrypt, request)
                users.append(StoredUser(tenant: tenant, name: item.name, password: password))
                batch.append(try .checkedPut(users[index]))
            } catch {
                throw error.about("users", index)
            }
        }
        let names = users.prefix(5).map { "\($0.tenant)/\($0.name)" }.joined(separator: " ")
        request.audit.describe("\(users.count) users, beginning with \(names)")
        var summary = try await request.importBatch(batch)
        summary.warnings = warnings(users, request)
        return .json(summary)
    }

    /// Hashes the password or parses the hash, of which exactly one must be given.
    private static func entry(
        _ password: String?, _ hash: String?, _ algorithm: PasswordEntry.Algorithm,
        _ request: AdminRequest
    ) async throws(Problem) -> PasswordEntry {
        if let hash, password == nil { return try parse(hash, request.caller) }
        guard let password, hash == nil else {
            throw .invalidRecord("give exactly one of 'password' and 'passwordHash'")
        }
        guard (1...passwordBytesMax).contains(password.utf8.count) else {
            throw .member("password", "a string of 1 to \(passwordBytesMax) bytes")
        }
        let deadline = request.client.deadline
        return try await SlowWork.run(for: request.caller) { () throws(Problem) in
            // Under a flood of requests, do not hash for those that have already timed out.
            guard .now() < deadline,
                let entry = PasswordEntry.make(
                    algorithm, password: Array(password.utf8), salt: SecureRandom.bytes(saltBytes))
            else { throw .busy }
            return entry
        }
    }

    private static func parse(_ hash: String, _ caller: Caller) throws(Problem) -> PasswordEntry {
        guard let entry = PasswordEntry(text: hash) else {
            throw .invalidRecord(
                "'passwordHash' has an unknown form or parameters out of range; use a hash from "
                    + "a password file of Apus or mosquitto")
        }
        if let tenant = caller.tenant, let excess = TenantHashLimits.excess(of: entry) {
            throw Problem(
                .forbidden, "tenantForbidden",
                "'passwordHash' has \(excess), which is too slow to verify for a key of tenant "
                    + "'\(tenant)'; send 'password' instead, or use a key that has no tenant")
        }
        return entry
    }

    /// The reasons why these users might not be able to log in, or nil if there are none.
    private static func warnings(_ users: [StoredUser], _ request: AdminRequest) -> [String]? {
        let store = request.configurationStore
        var warnings: [String] = []
        if !store.admitsUsers {
            warnings.append(
                "stored users cannot log in at this node; add 'store' to authentication.order on "
                    + "every node and reload")
        }
        for tenant in Set(users.map(\.tenant)).sorted() where !store.tenants.admits(tenant) {
            warnings.append(
                "tenant '\(tenant)' does not exist and tenancy.unknown is refuse; create it with "
                    + "PUT /api/v1/tenants/\(tenant)")
        }
        if let user = users.first(where: { $0.name.contains("/") }) {
            warnings.append(
                "'\(user.name)' is a user of tenant '\(user.tenant)', although the name has a "
                    + "slash; to add a user to another tenant, give the 'tenant' parameter")
        }
        if let user = users.first(where: \.password.isWeak) {
            warnings.append("'\(user.name)' has a weak password hash; set the password again")
        }
        return warnings.isEmpty ? nil : Array(warnings.prefix(warningsMax))
    }
}
