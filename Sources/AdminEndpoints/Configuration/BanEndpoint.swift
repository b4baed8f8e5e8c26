import APIModel
import Admin
import Base
import JSONCoding
import NodeAPI
import NodeServices
import Policy

/// Endpoints for the stored bans. A ban is identified by its target and its tenant.
enum BanEndpoint {
    static let routes = [
        Route("GET /api/v1/bans?tenant&limit&cursor", .viewer, .tenant, list),
        Route("POST /api/v1/bans?tenant", .operator, .tenant, create),
        Route(
            "DELETE /api/v1/bans?tenant&client&user&address&network&certificate", .operator,
            .tenant, delete),
        Route("POST /api/v1/import/bans?tenant", .operator, .tenant, importBans),
    ]

    private static func subject(_ target: StoredBan.Target, _ tenant: TenantName?) -> String {
        let name =
            switch target {
            case .client(let name): "client '\(name)'"
            case .user(let name): "user '\(name)'"
            case .network(let network): "network \(network)"
            case .certificate(let fingerprint): "certificate \(fingerprint)"
            }
        return "the ban of \(name) in \(tenant.owner)"
    }

    /// A ban as `importBans` takes it. A ban for flapping is no configuration, and without its
    /// origin it would shut out more clients.
    static func exported(_ ban: StoredBan) -> JSONValue? {
        guard ban.origin == nil else { return nil }
        let view = BanBody(ban, 0)
        return .fields([
            "client": view.client.map(JSONValue.text), "user": view.user.map(JSONValue.text),
            "address": view.address.map(JSONValue.text),
            "network": view.network.map(JSONValue.text), "tenant": view.tenant.map(JSONValue.text),
            "certificate": view.certificate.map(JSONValue.text),
            "expiresAt": view.expiresAt.map(JSONValue.number), "reason": .nonEmpty(ban.reason),
            "locked": ban.tenant == nil ? nil : .flag(ban.isLocked),
            "noWill": ban.discardsWills ? .flag(true) : nil,
        ])
    }

    static func list(_ request: AdminRequest) async throws(Problem) -> Output<Page<BanBody>> {
        let tenant = try request.tenantOrCluster()
        return try request.page(of: StoredBan.self, in: tenant == nil ? .all : .only(tenant)) {
            BanBody($0.record, $0.revision)
        }
    }

    static func create(_ request: AdminRequest, _ input: Input<BanRequestBody>)
        async throws(Problem) -> Output<BanBody>
    {
        _ = try request.tenantOrCluster()
        let (body, now) = (try input.decode(), request.wallTime)
        var ban = try body.ban(in: request.tenantOrCluster(inBody: body.tenant), now: now)
        guard ban.until > now else { throw Expiry.inThePast }
        if let problem = ban.problem { throw .invalidRecord(problem) }
        let subject = subject(ban.target, ban.tenant)
        request.audit.describe(subject)
        if body.locked == true { try request.caller.requireCluster("locking a ban") }
        if ban.tenant != nil, body.locked != false {
            ban.isLocked = request.writesLocked
        }
        if case .certificate(let fingerprint) = ban.target {
            let check = certificateCheck(request)
            if check.isAuthority(fingerprint), let problem = check.problem(of: fingerprint) {
                throw .invalidRecord("nothing is banned: " + problem)
            }
        }
        let applied = try await request.put(ban, subject)
        var view = BanBody(ban, applied.revision)
        view.warnings = await certificateWarnings([ban.target], request)
        if let name = body.client ?? body.user, name.contains(where: "*,".contains) {
            view.warnings = [
                "'\(name)' is one exact name, not a pattern or a list; write one ban per name, or "
                    + "a 'deny connect' rule"
            ]
        }
        return applied.response(view)
    }

    private static func certificateCheck(_ request: AdminRequest) -> CertificateBanCheck {
        CertificateBanCheck(
            request.admin.clientAuthorities, AuthorityTenants(request.inspector.rule))
    }

    /// Says why stored bans of certificates may keep nobody out. Nil if there is no such reason.
    private static func certificateWarnings(_ targets: [StoredBan.Target], _ request: AdminRequest)
        async -> [String]?
    {
        let fingerprints = targets.compactMap { target -> CertificateFingerprint? in
            if case .certificate(let fingerprint) = target { fingerprint } else { nil }
        }
        guard !fingerprints.isEmpty else { return nil }
        var warnings = fingerprints.compactMap(certificateCheck(request).problem)
        let nodes = try? await request.client.askEveryNode(.journal(.configuration, from: 0))
        for journal in nodes?.journals ?? []
        where RunningOptions.hasProxiedCertificates(in: journal.entries) {
            warnings.append(CertificateBanCheck.proxyWarning)
            break
        }
        return warnings.isEmpty ? nil : warnings
    }

    static func delete(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        let tenant = try request.tenantOrCluster()
        let target = try BanRequestBody(query: request.query).target()
        if let problem = StoredBan(tenant: tenant, target: target).problem {
            throw .invalidRecord(problem)
        }
        request.audit.describe(subject(target, tenant))
        return try await request.delete(.ban(target, in: tenant), subject(target, tenant))
    }

    static func importBans(_ request: AdminRequest, _ input: Input<BanImportBody>)
        async throws(Problem) -> Output<ImportedBody>
    {
        let (standard, now) = (try request.tenantOrCluster(), request.wallTime)
        let items = try input.decode().bans
        try Problem.checkImportSize("bans", items.count)
        let locks = request.writesLocked
        let stored = request.configurationStore.snapshot
        var (batch, targets, unchanged) = ([StoredChange](), [StoredBan.Target](), 0)
        for (index, item) in items.enumerated() {
            do throws(Problem) {
                let tenant = item.tenant == nil ? standard : try request.tenant(named: item.tenant)
                var ban = try item.ban(in: tenant, now: now)
                if item.locked == true { try request.caller.requireCluster("locking a ban") }
                ban.isLocked = locks && tenant != nil && item.locked != false
                guard ban.until > now else { continue }
                batch.append(try .checkedPut(ban))
                targets.append(ban.target)
                if stored.ban(ban.target, in: tenant)?.record.value == ban.value { unchanged += 1 }
            } catch {
                throw error.about("bans", index)
            }
        }
        request.audit.describe("\(batch.count) bans")
        var summary = try await request.importBatch(batch)
        summary.skipped = items.count - batch.count
        summary.unchanged = unchanged.nonZero
        // An export may have the ban of a CA, so an import cannot refuse one.
        if let warnings = await certificateWarnings(targets, request) {
            summary.warnings = (summary.warnings ?? []) + warnings
        }
        return .json(summary)
    }
}

extension BanRequestBody {
    fileprivate func target() throws(Problem) -> StoredBan.Target {
        guard [client, user, address, network, certificate].count(where: { $0 != nil }) == 1 else {
            throw .invalidRecord(
                "give exactly one of 'client', 'user', 'address', 'network' and 'certificate'")
        }
        if let client { return .client(client) }
        if let user { return .user(user) }
        if let certificate {
            guard let fingerprint = CertificateFingerprint(certificate) else {
                throw .invalidRecord("'certificate' must be " + CertificateFingerprint.form)
            }
            return .certificate(fingerprint)
        }
        guard let parsed = IPNetwork(address ?? network ?? ""),
            address?.utf8.contains(UInt8(ascii: "/")) != true
        else {
            throw .invalidRecord(
                "write an 'address' like 203.0.113.9, or a 'network' like 203.0.113.0/24, "
                    + "in which all bits after the prefix are 0")
        }
        return .network(parsed)
    }

    fileprivate func ban(in tenant: TenantName?, now: WallTime) throws(Problem) -> StoredBan {
        var ban = StoredBan(tenant: tenant, target: try target(), reason: reason ?? "")
        ban.until = try Expiry.time(durationSeconds, expiresAt, now: now) ?? .distantFuture
        ban.discardsWills = noWill == true
        return ban
    }
}
