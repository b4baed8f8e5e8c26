import APIModel
import Admin
import Base
import NodeAPI
import Policy
import Queues

/// Endpoints for tenants with their settings and quotas. Only a key without a tenant may change
/// them, because a tenant must not raise its own limits.
enum TenantEndpoint {
    static let routes = [
        Route("GET /api/v1/tenants?limit&cursor&rates&seconds", .viewer, .cluster, list),
        Route("GET /api/v1/tenants/{name}", .viewer, .tenant, show),
        Route("PUT /api/v1/tenants/{name}", .admin, .cluster, put),
        Route("PATCH /api/v1/tenants/{name}", .admin, .cluster, patch),
        Route("DELETE /api/v1/tenants/{name}?purge", .admin, .cluster, delete),
        Route("PUT /api/v1/tenants/{name}/deletion", .admin, .cluster, importDeletion),
    ]

    /// How often PATCH reads and writes before it reports concurrent changes, and its first pause.
    private static let patchAttemptsMax = 20
    private static let patchPauseMilliseconds = 10

    /// Also lists the tenants that nobody has created, if they have a record or a client.
    static func list(_ request: AdminRequest) async throws(Problem) -> Output<
        ClusterPage<TenantBody>
    > {
        let (limit, cursor) = (try request.limit(), try PageCursor(request.query("cursor")))
        let start = Array(cursor.inner.prefix(TenantName.maximumByteCount)).text
        let stored = try request.storedConfiguration()
        let table = request.configurationStore.tenants.snapshot
        let active = try await ActiveTenants(from: start, limit: limit + 1, request.client)
        var responses = active.responses
        var samples: [JournalEntry]?
        if let seconds = try request.number("seconds", TopicQuery.seconds) {
            samples = try await request.client.measureTenants(for: seconds, &responses)
        } else if try request.flag("rates") == true {
            let recent = try await request.client.askEveryNode(
                .journal(.tenantSamples, from: UsageEndpoint.recentTime(request)))
            responses.addMissingNodes(of: recent)
            samples = recent.newestEntries
        }
        // Short connections cause traffic, although none may be open at this moment.
        let busy = (samples ?? []).flatMap(\.texts).filter { $0 >= start }
        let names = stored.tenantsWithRecords(from: start, limit: limit + 1)
            .union(table.names.drop { $0.text < start }.prefix(limit + 1))
            .union(active.usage.keys).union(busy.compactMap { TenantName($0) }).sorted()
        let views = names.prefix(limit).map { name in
            var view = TenantBody(name, stored)
            view.addSource(name, table)
            view.connections = active.usage[name]?.connections ?? 0
            view.rates = samples.map { TenantRatesBody(TenantSample(of: name, in: $0)) }
            return view
        }
        let next = names.dropFirst(limit).first.map { PageCursor(inner: $0.bytes) }
        return .json(ClusterPage(views, cursor: next?.text, gaps: responses.gaps))
    }

    static func show(_ request: AdminRequest) async throws(Problem) -> Output<TenantBody> {
        let name = try request.tenant(named: request.parameters[0])
        let stored = try request.storedConfiguration()
        let table = request.configurationStore.tenants.snapshot(of: name)
        // A key from a file is no record, but shows that its tenant is in use.
        let isOwn = request.caller.tenant != nil && table.admits(name)
        if !isOwn, try await !exists(name, stored, request) {
            guard stored.isDeleted(name) else { throw .notFound("tenant '\(name)'") }
            throw Problem(.notFound, "notFound", StoredDeletedTenant.refusal(for: name))
        }
        var view = TenantBody(name, stored)
        view.addAllSettings(name, table)
        return .versioned(view, view.revision)
    }

    /// Whether a tenant is configured, or has a record, a client, a session or a retained message.
    private static func exists(
        _ name: TenantName, _ stored: StoredConfiguration, _ request: AdminRequest
    ) async throws(Problem) -> Bool {
        if request.configurationStore.tenants.isKnown(name) { return true }
        if stored.tenantsWithRecords(from: name.text, limit: 1).contains(name) { return true }
        return try await ActiveTenants(from: name.text, limit: 1, request.client).usage[name] != nil
    }

    static func put(_ request: AdminRequest, _ input: Input<TenantRequestBody>)
        async throws(Problem) -> Output<TenantBody>
    {
        let name = try request.tenant(named: request.parameters[0])
        let body = try input.decode()
        let tenant = try edited(name, TenantOverrides(), body.settings, reset: [], request)
        let before = request.configurationStore.tenants.snapshot(of: name)
        let applied = try await request.put(tenant, "tenant '\(name)'")
        return await response(tenant, applied, body.settings, before: before, request)
    }

    /// Writes the merged settings only if the record is unchanged since it was read, so concurrent
    /// changes of different settings all take effect.
    static func patch(_ request: AdminRequest, _ input: Input<TenantPatchBody>)
        async throws(Problem) -> Output<TenantBody>
    {
        let name = try request.tenant(named: request.parameters[0])
        let (body, wanted) = (try input.decode(), try request.condition(on: .tenant(name)))
        // Removing a setting must not let the clients of a deleted tenant in.
        if body.reset?.isEmpty == false, body.settings?.isEmpty != false,
            try await request.currentConfiguration().isDeleted(name)
        {
            throw Problem(.conflict, "tenantDeleted", StoredDeletedTenant.refusal(for: name))
        }
        for attempt in 1...patchAttemptsMax {
            let found = try request.storedConfiguration().tenant(name)
            let tenant = try edited(
                name, found?.record.settings ?? TenantOverrides(), body.settings,
                reset: body.reset ?? [], request)
            let seen: StoredChange.Condition = found.map { .revision($0.revision) } ?? .absent
            if wanted == .always || wanted == seen || wanted == .present && found != nil {
                let before = request.configurationStore.tenants.snapshot(of: name)
                if let applied = try await request.change([.checkedPut(tenant, if: seen)]) {
                    return await response(tenant, applied, body.settings, before: before, request)
                }
            } else if try !isBehind(wanted, request) || attempt == patchAttemptsMax {
                throw .conditionFailed("tenant '\(name)'")
            }
            let pause = 1 + SecureRandom.uint64() % UInt64(patchPauseMilliseconds * attempt)
            await request.client.pause(.milliseconds(Int64(pause)))
        }
        throw Problem(
            .conflict, "concurrentChange",
            "tenant '\(name)' kept changing during the request; nothing was changed; retry")
    }

    /// Whether a condition that fails in this node's view may hold in a later one, because its
    /// revision comes from a node that is ahead.
    private static func isBehind(
        _ condition: StoredChange.Condition, _ request: AdminRequest
    ) throws(Problem) -> Bool {
        guard case .revision(let revision) = condition else { return false }
        return revision > (try request.storedConfiguration().revision)
    }

    private static func edited(
        _ name: TenantName, _ base: TenantOverrides, _ values: [String: SettingJSON]?,
        reset: [String], _ request: AdminRequest
    ) throws(Problem) -> StoredTenant {
        var settings = base
        var changes: [String: String] = [:]
        let edits = (values ?? [:]).map { ($0.key, $0.value.text as String?) }
        do throws(SettingError) {
            for (spelling, text) in edits + reset.map({ ($0, nil) }) {
                let row = try SettingTable.row(named: spelling)
                guard changes.updateValue(text ?? "(reset)", forKey: row.name) == nil else {
                    throw .contradiction("\(row.name) is named twice")
                }
                if let text {
                    try settings.set(row.name, to: text)
                } else {
                    try settings.clear(row.name)
                }
            }
        } catch {
            throw Problem(.unprocessableContent, "settingInvalid", error.description)
        }
        let tenant = StoredTenant(name: name, settings: settings)
        if let conflict = request.configurationStore.problem(with: tenant) {
            throw Problem(.unprocessableContent, "settingInvalid", conflict)
        }
        request.audit.describe(changes.map { "\($0)=\($1)" }.sorted().joined(separator: " "))
        return tenant
    }

    private static func response(
        _ tenant: StoredTenant, _ applied: AppliedChange, _ values: [String: SettingJSON]?,
        before: TenantTable, _ request: AdminRequest
    ) async -> Output<TenantBody> {
        let store = request.configurationStore
        var view = TenantBody(tenant.name, tenant.settings, applied.revision, store.snapshot)
        view.addAllSettings(tenant.name, store.tenants.snapshot(of: tenant.name))
        var warnings = tenant.settings.check().warnings + zeroWarnings(values ?? [:])
        if before.isDeleted(tenant.name) {
            warnings.append(
                "tenant '\(tenant.name)' had been deleted; tokens and certificates that name it "
                    + "work again, without its former bans and rules")
        }
        let old = before.mountPoints(of: tenant.name)
        let new =
            tenant.settings.mountPoints ?? before.inheritedSettings(for: tenant.name).mountPoints
        // Setting the same value again shows how many sessions have yet to move.
        let isNamed = (values ?? [:]).keys.contains {
            (try? SettingTable.row(named: $0))?.name == "MountPoints"
        }
        if new != old || isNamed {
            warnings += await MountPointChange(of: tenant.name, from: old, to: new)
                .warnings(request.client)
        }
        view.warnings = warnings.nonEmpty
        return applied.response(view)
    }

    /// Whoever sets a limit to 0 may want to stop the tenant, but lifts the limit.
    private static func zeroWarnings(_ values: [String: SettingJSON]) -> [String] {
        values.compactMap { name, value -> String? in
            guard let row = try? SettingTable.row(named: name), value.text != "unlimited",
                (try? row.parse(value.text)) == .number(0), row.text(.number(0)) == "unlimited"
            else { return nil }
            return "\(row.name)=0 means unlimited; to stop a tenant, give it a 'deny connect' rule"
        }.sorted()
    }

    // MARK: Deletion

    /// A later tenant of the same name would inherit whatever is left, so a tenant is deleted only
    /// together with its records and its data. A tenant with nothing but settings is purged too,
    /// because its clients would otherwise stay, without their quotas and mount points.
    static func delete(_ request: AdminRequest) async throws(Problem) -> Output<PurgeBody> {
        let name = try request.tenant(named: request.parameters[0])
        let purges = try request.flag("purge") == true
        let (purge, subject) = (StoredPurge(tenant: name), "stored tenant '\(name)'")
        let condition = try request.condition(on: purge.key, .tenant(name))
        let stored = try await request.currentConfiguration()
        if let running: Versioned<StoredPurge> = stored.record(purge.key) {
            return await request.complete(purge, revision: running.revision)
        }
        try requireNoDefinitions(of: name, in: stored)
        let view = TenantBody(name, stored)
        let isRemembered = try await request.client.activeVersion().remembersDeletedTenants
        let warnings = isRemembered || name == .standard ? [] : [unfinalizedWarning(name)]
        var contents = records(of: view)
        if !purges || view.revision == nil && contents.isEmpty {
            contents += describe(try await request.data(of: name))
            var shutsOut = false
            if isRemembered, contents.isEmpty {
                shutsOut = try await hasClientsToShutOut(view, name, purges, request)
            }
            if contents.isEmpty, !shutsOut {
                if view.isDeleted == true, condition == .always {
                    throw Problem(.notFound, "notFound", "tenant '\(name)' is deleted already")
                }
                _ = try await request.delete(.tenant(name), subject)
                return request.deleted(sessions: nil, warnings: warnings)
            }
        }
        guard condition != .absent, condition.holds(view.revision) else {
            throw .conditionFailed(subject)
        }
        guard purges || contents.isEmpty else {
            throw Problem(
                .conflict, "tenantNotEmpty",
                "tenant '\(name)' is not empty (\(contents.joined(separator: ", "))); add "
                    + "purge=true, or --purge in apus ctl, to delete all of that too")
        }
        request.audit.describe((["purge"] + contents).joined(separator: ", "))
        let batch: [StoredChange] = [.delete(.tenant(name), if: condition), try .checkedPut(purge)]
        guard let applied = try await request.change(batch) else { throw .conditionFailed(subject) }
        return await request.complete(purge, revision: applied.revision, warnings: warnings)
    }

    /// Names everything that a purge does not delete, so that one refusal is enough. A sink
    /// that republishes in the tenant would stop for all tenants.
    private static func requireNoDefinitions(
        of name: TenantName, in stored: StoredConfiguration
    ) throws(Problem) {
        func publishesInTenant(_ record: any ManagedDefinition) -> Bool {
            (record as? StoredConnector).flatMap { try? ConnectorDefinition($0) }?.targetTenant
                == name
        }
        let left = stored.definitions.map(\.record).filter {
            $0.owningTenant == name || $0.owningTenant == nil && publishesInTenant($0)
        }
        guard !left.isEmpty else { return }
        let steps = [(false, "first delete"), (true, "wait for the deletion of")].compactMap {
            isDeleted, step -> String? in
            let subjects = left.filter { $0.isDeleted == isDeleted }.map { "the \($0.subject)" }
            return subjects.isEmpty ? nil : "\(step) \(subjects.joined(separator: ", "))"
        }
        throw Problem(
            .conflict, "tenantNotEmpty",
            "tenant '\(name)' is not empty; \(steps.joined(separator: "; "))")
    }

    private static func unfinalizedWarning(_ name: TenantName) -> String {
        "the upgrade is not finalized, so the tenant's clients can log in again unless "
            + "tenancy.unknown is refuse; after `apus ctl cluster finalize`, create '\(name)' and "
            + "delete it again"
    }

    /// Whether the deletion of a tenant without data must leave a `StoredDeletedTenant`.
    private static func hasClientsToShutOut(
        _ view: TenantBody, _ name: TenantName, _ purges: Bool, _ request: AdminRequest
    ) async throws(Problem) -> Bool {
        guard name != .standard, view.isDeleted != true else { return false }
        if view.revision != nil { return true }
        guard purges else { return false }
        return try await exists(name, request.storedConfiguration(), request)
    }

    /// Stores that another cluster has deleted a tenant. It never touches a tenant that exists.
    static func importDeletion(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        let name = try request.tenant(named: request.parameters[0])
        let stored = try await request.currentConfiguration()
        if stored.isDeleted(name) { return .nothing }
        let inUse = Problem(
            .conflict, "tenantExists",
            "tenant '\(name)' exists; to delete it, run `apus ctl tenants delete \(name) --purge`")
        if try await exists(name, stored, request) { throw inUse }
        guard describe(try await request.data(of: name)).isEmpty else { throw inUse }
        guard try await request.client.activeVersion().remembersDeletedTenants else {
            throw Problem(.conflict, "notFinalized", StoredDeletedTenant.versionRefusal)
        }
        let put = try StoredChange.checkedPut(StoredDeletedTenant(name: name))
        guard try await request.change([put]) != nil else { throw inUse }
        return .nothing
    }

    private static func records(of view: TenantBody) -> [String] {
        labels([
            "users": view.users, "API keys": view.keys, "bans": view.bans,
            "rule sets": view.hasRules ? 1 : 0,
        ])
    }

    private static func describe(_ data: TenantData) -> [String] {
        labels([
            "persistent sessions": data.sessions,
            "groups or sinks with queued messages": data.backlogs,
            "retained messages": data.retainedMessages, "delayed messages": data.delayedMessages,
        ])
    }

    private static func labels(_ counts: KeyValuePairs<String, Int>) -> [String] {
        counts.filter { $0.value > 0 }.map { "\($0.key): \($0.value)" }
    }
}
