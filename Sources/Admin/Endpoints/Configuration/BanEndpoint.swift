import Base
import JSONCoding
import Policy

/// Endpoints for the stored bans. A ban is identified by its target and its tenant.
enum BanEndpoint {
    static let routes = [
        Route("GET", "/api/v1/bans", role: .viewer, scope: .tenant, list),
        Route("POST", "/api/v1/bans", role: .operator, scope: .tenant, create),
        Route("DELETE", "/api/v1/bans", role: .operator, scope: .tenant, delete),
        Route("POST", "/api/v1/import/bans", role: .operator, scope: .tenant, importBans),
    ]

    private struct Body: Decodable {
        var client: String?
        var user: String?
        var address: String?
        var network: String?
        var tenant: String?
        var durationSeconds: Int?
        var expiresAt: Int?
        var reason: String?
        var locked: Bool?

        func target() throws(Problem) -> StoredBan.Target {
            guard [client, user, address, network].count(where: { $0 != nil }) == 1 else {
                throw .invalidRecord(
                    "give exactly one of 'client', 'user', 'address' and 'network'")
            }
            if let client { return .client(client) }
            if let user { return .user(user) }
            guard let parsed = IPNetwork(address ?? network ?? ""),
                address?.utf8.contains(UInt8(ascii: "/")) != true
            else {
                throw .invalidRecord(
                    "write an 'address' like 203.0.113.9, or a 'network' like 203.0.113.0/24, "
                        + "in which all bits after the prefix are 0")
            }
            return .network(parsed)
        }

        func ban(in tenant: TenantName?, now: WallTime) throws(Problem) -> StoredBan {
            var ban = StoredBan(tenant: tenant, target: try target(), reason: reason ?? "")
            ban.until = try Expiry.time(durationSeconds, expiresAt, now: now) ?? .distantFuture
            return ban
        }
    }

    private struct ImportBody: Decodable {
        var bans: [Body]
    }

    private struct View: Encodable {
        var client: String?
        var user: String?
        var address: String?
        var network: String?
        let tenant: String?
        let expiresAt: UInt64?
        let reason: String?
        let locked: Bool?
        let flapping: JSONValue?
        let revision: UInt64
        var warnings: [String]?

        init(_ ban: StoredBan, _ revision: UInt64) {
            switch ban.target {
            case .client(let name): client = name
            case .user(let name): user = name
            case .network(let banned) where banned.prefixCount == 128: address = "\(banned.address)"
            case .network(let banned): network = banned.description
            }
            tenant = ban.tenant?.text
            expiresAt = ban.until == .distantFuture ? nil : ban.until.milliseconds
            reason = ban.reason.isEmpty ? nil : ban.reason
            locked = ban.isLocked ? true : nil
            flapping = ban.origin.map {
                .fields(["user": .text($0.user), "address": .nonEmpty($0.address)])
            }
            self.revision = revision
        }
    }

    private static func subject(_ target: StoredBan.Target, _ tenant: TenantName?) -> String {
        let name =
            switch target {
            case .client(let name): "client '\(name)'"
            case .user(let name): "user '\(name)'"
            case .network(let network): "network \(network)"
            }
        return "the ban of \(name) in \(tenant.owner)"
    }

    /// A ban as `importBans` takes it. A ban for flapping is no configuration, and without its
    /// origin it would shut out more clients.
    static func exported(_ ban: StoredBan) -> JSONValue? {
        guard ban.origin == nil else { return nil }
        let view = View(ban, 0)
        return .fields([
            "client": view.client.map(JSONValue.text), "user": view.user.map(JSONValue.text),
            "address": view.address.map(JSONValue.text),
            "network": view.network.map(JSONValue.text), "tenant": view.tenant.map(JSONValue.text),
            "expiresAt": view.expiresAt.map(JSONValue.number), "reason": .nonEmpty(ban.reason),
            "locked": ban.tenant == nil ? nil : .flag(ban.isLocked),
        ])
    }

    static func list(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant", "limit", "cursor")
        let tenant = try request.tenantOrCluster()
        return try request.page(of: StoredBan.self, in: tenant == nil ? .all : .only(tenant)) {
            View($0.record, $0.revision)
        }
    }

    static func create(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant")
        _ = try request.tenantOrCluster()
        let (body, now) = (try request.decode(Body.self), request.wallTime)
        var ban = try body.ban(in: request.tenantOrCluster(inBody: body.tenant), now: now)
        guard ban.until > now else { throw Expiry.inThePast }
        if let problem = ban.problem { throw .invalidRecord(problem) }
        let subject = subject(ban.target, ban.tenant)
        request.audit.describe(subject)
        if body.locked == true { try request.caller.requireCluster("locking a ban") }
        if ban.tenant != nil, body.locked != false {
            ban.isLocked = try await request.locksRecords()
        }
        let applied = try await request.put(ban, subject)
        var view = View(ban, applied.revision)
        if let name = body.client ?? body.user, name.contains(where: "*,".contains) {
            view.warnings = [
                "'\(name)' is one exact name, not a pattern or a list; write one ban per name, or "
                    + "a 'deny connect' rule"
            ]
        }
        return applied.response(view)
    }

    static func delete(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant", "client", "user", "address", "network")
        let tenant = try request.tenantOrCluster()
        let target = try Body(
            client: request.query("client"), user: request.query("user"),
            address: request.query("address"), network: request.query("network")
        ).target()
        if let problem = StoredBan(tenant: tenant, target: target).problem {
            throw .invalidRecord(problem)
        }
        request.audit.describe(subject(target, tenant))
        return try await request.delete(.ban(target, in: tenant), subject(target, tenant))
    }

    static func importBans(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant")
        let (standard, now) = (try request.tenantOrCluster(), request.wallTime)
        let items = try request.decode(ImportBody.self).bans
        try Problem.checkImportSize("bans", items.count)
        let locks = try await request.locksRecords()
        let stored = request.configurationStore.snapshot
        var (batch, unchanged) = ([StoredChange](), 0)
        for (index, item) in items.enumerated() {
            do throws(Problem) {
                let tenant = item.tenant == nil ? standard : try request.tenant(named: item.tenant)
                var ban = try item.ban(in: tenant, now: now)
                if item.locked == true { try request.caller.requireCluster("locking a ban") }
                ban.isLocked = locks && tenant != nil && item.locked != false
                guard ban.until > now else { continue }
                batch.append(try .checkedPut(ban))
                if stored.ban(ban.target, in: tenant)?.record.value == ban.value { unchanged += 1 }
            } catch {
                throw error.about("bans", index)
            }
        }
        request.audit.describe("\(batch.count) bans")
        var summary = try await request.importBatch(batch)
        summary.skipped = items.count - batch.count
        summary.unchanged = unchanged == 0 ? nil : unchanged
        return .json(summary)
    }
}
