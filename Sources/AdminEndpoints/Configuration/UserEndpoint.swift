import APIModel
import Admin
import Base
import JSONCoding
import NodeAPI
import Policy
import Queues

/// Endpoints for the users of the authentication method `store`. No error or audit event contains a
/// password or its hash, and only the exports respond with hashes.
/// A generated secret is only in the response that creates it.
enum UserEndpoint {
    static let routes = [
        Route("GET /api/v1/users?tenant&allTenants&prefix&limit&cursor", .viewer, .tenant, list),
        Route("GET /api/v1/users/{name}?tenant", .viewer, .tenant, show),
        Route("PUT /api/v1/users/{name}?tenant", .admin, .tenant, put),
        Route("DELETE /api/v1/users/{name}?tenant&keepSessions", .admin, .tenant, delete),
        Route("POST /api/v1/import/users?tenant", .admin, .tenant, importUsers),
        Route("POST /api/v1/export/users?tenant&limit&cursor", .admin, .cluster, export),
    ]

    /// The most passwords that one import hashes, so that it ends within the request timeout.
    private static let importPasswordsMax = 100
    private static let warningsMax = 20

    /// A checked user of an import.
    private struct ImportItem {
        let user: StoredUser
        let change: StoredChange
        let secret: ImportedBody.Secret?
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

    static func list(_ request: AdminRequest) async throws(Problem) -> Output<Page<UserBody>> {
        let isAll = try request.wantsAllTenants(without: "prefix")
        return try request.page(of: StoredUser.self, in: isAll ? .all : .only(request.tenant())) {
            UserBody($0.record, $0.revision)
        }
    }

    /// As with a backup, only the cluster's administrator gets the hashes, and that is audited.
    static func export(_ request: AdminRequest) async throws(Problem) -> Output<
        Page<ExportedUserBody>
    > {
        let tenant = try request.tenantOrCluster()
        request.audit.describe("password hashes of \(tenant.owner)")
        return try request.page(of: StoredUser.self, in: tenant.map { .only($0) } ?? .all) {
            ExportedUserBody($0.record)
        }
    }

    /// A user as `importUsers` takes it.
    static func exported(_ user: StoredUser) -> JSONValue {
        [
            "tenant": .text(user.tenant.text), "name": .text(user.name),
            "passwordHash": .text(user.password.text),
        ]
    }

    static func show(_ request: AdminRequest) async throws(Problem) -> Output<UserBody> {
        let (name, tenant) = (request.parameters[0], try request.tenant())
        guard let found = try request.storedConfiguration().user(name, in: tenant) else {
            throw .notFound(subject(name, tenant))
        }
        var view = UserBody(found.record, found.revision)
        view.warnings = warnings([found.record], request)
        return .versioned(view, found.revision)
    }

    static func put(_ request: AdminRequest, _ input: Input<UserRequestBody>) async throws(Problem)
        -> Output<UserBody>
    {
        let standard = try request.tenant()
        let (name, body) = (request.parameters[0], try input.decode())
        let tenant = try request.tenantOrCluster(inBody: body.tenant) ?? standard
        guard let algorithm = PasswordEntry.Algorithm(rawValue: body.algorithm ?? "scrypt") else {
            throw .member("algorithm", "one of scrypt, pbkdf2, scram")
        }
        if let problem = PasswordTable.problem(withUser: name) { throw .invalidRecord(problem) }
        if body.generate == true, body.algorithm != nil {
            throw .invalidRecord("'algorithm' does not apply to a generated secret; remove it")
        }
        let credential = try await UserCredential(
            password: body.password, hash: body.passwordHash, generates: body.generate == true,
            algorithm: algorithm, request)
        let user = StoredUser(tenant: tenant, name: name, password: credential.entry)
        let applied = try await request.put(user, subject(name, tenant))
        var view = UserBody(user, applied.revision)
        view.secret = credential.secret
        view.warnings = warnings([user], request)
        return applied.response(view)
    }

    /// A later user of the same name would resume the sessions and revive the delayed messages, so
    /// they go with the user.
    static func delete(_ request: AdminRequest) async throws(Problem) -> Output<PurgeBody> {
        let tenant = try request.tenant()
        let name = try existingName(request, tenant)
        let (key, subject) = (StoredKey.user(name, in: tenant), Self.subject(name, tenant))
        let warnings = request.inspector.warnings(aboutDeleting: name, in: tenant)
        if try request.flag("keepSessions") == true {
            request.audit.describe("keeping its sessions")
            _ = try await request.delete(key, subject)
            return request.deleted(sessions: nil, warnings: warnings)
        }
        let purge = StoredPurge(tenant: tenant, user: name)
        let (stored, condition) = (
            try await request.currentConfiguration(), try request.condition(on: key, purge.key)
        )
        if let running: Versioned<StoredPurge> = stored.record(purge.key),
            stored.user(name, in: tenant) == nil || condition == .revision(running.revision)
        {
            return await request.complete(purge, revision: running.revision)
        }
        let applied = try await request.delete(key, subject, with: [try .checkedPut(purge)])
        return await request.complete(purge, revision: applied.revision, warnings: warnings)
    }

    static func importUsers(_ request: AdminRequest, _ input: Input<UserImportBody>)
        async throws(Problem) -> Output<ImportedBody>
    {
        let standard = try request.tenant()
        let body = try input.decode()
        var items = try await checkedItems(body, standard, request)
        if body.keepExisting == true {
            let stored = try request.storedConfiguration()
            items.removeAll { stored.user($0.user.name, in: $0.user.tenant) != nil }
        }
        let (users, secrets) = (items.map(\.user), items.compactMap(\.secret))
        let names = users.prefix(5).map { "\($0.tenant)/\($0.name)" }.joined(separator: " ")
        request.audit.describe("\(users.count) users, beginning with \(names)")
        let before = request.configurationStore.snapshot
        let unchanged = users.count {
            before.user($0.name, in: $0.tenant)?.record.value == $0.value
        }
        let existed = items.isEmpty ? [] : try await request.change(items.map(\.change))?.existed
        guard let existed else {
            throw Problem(
                .conflict, "conditionFailed",
                "another request has just created one of the users; nothing was imported; retry")
        }
        var summary = ImportedBody(existed: existed)
        summary.unchanged = unchanged.nonZero
        summary.skipped = body.keepExisting == true ? body.users.count - items.count : nil
        summary.secrets = secrets.nonEmpty
        summary.warnings = warnings(users, request)
        return .json(summary)
    }

    private static func checkedItems(
        _ body: UserImportBody, _ standard: TenantName, _ request: AdminRequest
    ) async throws(Problem) -> [ImportItem] {
        let items = body.users
        try Problem.checkImportSize("users", items.count)
        guard items.count(where: { $0.password != nil }) <= importPasswordsMax else {
            throw .invalidRecord(
                "more than \(importPasswordsMax) users have a password; send smaller batches, or "
                    + "send passwordHash")
        }
        let condition: StoredChange.Condition = body.keepExisting == true ? .absent : .always
        // The last of two equal users wins, which would make a secret in the response useless.
        let needsUniqueNames = condition == .absent || items.contains { $0.generate == true }
        var (checked, keys) = ([ImportItem](), Set<StoredKey>())
        for (index, item) in items.enumerated() {
            do throws(Problem) {
                let tenant = try request.tenant(named: item.tenant ?? standard.text)
                let credential = try await UserCredential(
                    password: item.password, hash: item.passwordHash,
                    generates: item.generate == true, algorithm: .scrypt, request)
                let user = StoredUser(tenant: tenant, name: item.name, password: credential.entry)
                let change = try StoredChange.checkedPut(user, if: condition)
                if needsUniqueNames, !keys.insert(user.key).inserted {
                    throw .invalidRecord("\(subject(item.name, tenant)) is in the list twice")
                }
                let secret = credential.secret.map {
                    ImportedBody.Secret(name: item.name, tenant: tenant.text, secret: $0)
                }
                checked.append(ImportItem(user: user, change: change, secret: secret))
            } catch {
                throw error.about("users", index)
            }
        }
        return checked
    }

    /// The reasons why these users might not be able to log in, or nil if there are none.
    private static func warnings(_ users: [StoredUser], _ request: AdminRequest) -> [String]? {
        let store = request.configurationStore
        var warnings: [String] = []
        if !store.admitsUsers {
            let problem =
                request.inspector.isAnonymousOnly
                ? "stored users cannot log in from addresses that may not connect anonymously"
                : "stored users cannot log in at this node"
            warnings.append(
                problem + "; add 'store' to authentication.order on every node and reload")
        }
        for tenant in Set(users.map(\.tenant)).sorted() where !store.tenants.isKnown(tenant) {
            if !store.tenants.admits(tenant) {
                warnings.append(
                    "tenant '\(tenant)' does not exist and tenancy.unknown is refuse; create it "
                        + "with PUT /api/v1/tenants/\(tenant)")
            } else if request.caller.tenant == nil {
                warnings.append(
                    "tenant '\(tenant)' was never created, so check its spelling; its clients "
                        + "exchange no messages with other tenants")
            }
        }
        if request.inspector.rule.fromUsername,
            let user = users.first(where: { TenantName.split($0.name) != nil })
        {
            warnings.append(
                "'\(user.name)' is a user of tenant '\(user.tenant)', although the name has a "
                    + "slash; it must log in as '\(user.tenant)/\(user.name)', unless "
                    + "tenancy.fromUsername is false")
        }
        if let user = users.first(where: \.password.isWeak) {
            warnings.append("'\(user.name)' has a weak password hash; set the password again")
        }
        return warnings.isEmpty ? nil : Array(warnings.prefix(warningsMax))
    }
}
