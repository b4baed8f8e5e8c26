import APIModel
import Base
import JSONCoding
import Policy
import Queues
import SinkRuntime
import Sinks

/// A copy of a cluster's configuration. It accepts and refuses records with the code that a node
/// uses. Bounded by `StoredLimits`.
struct ClusterModel {
    let now: WallTime
    /// See `RecordConstraints`.
    let constraints: JSONView<RecordConstraints>?
    private(set) var records = StoredConfiguration()
    private(set) var tenants = TenantTable()
    /// If false, `records` may lack the users that the file does not name.
    var hasAllUsers = false

    /// A model without records.
    init(_ client: APIClient, now: WallTime) throws(CtlError) {
        self.now = now
        let all = RecordKind.stored.map(\.rawValue).joined(separator: ",")
        let path = APIPath("export", "records").with(["except": all, "constraints": "true"])
        constraints = try client.send(.post, path).view(RecordPageBody.self).constraints
        var configured: [TenantName: TenantOverrides] = [:]
        for member in constraints?[\.tenants]?.members ?? [] {
            if let name = TenantName(member.name) { configured[name] = Self.settings(member.value) }
        }
        tenants.configure(
            defaults: Self.settings(constraints?[\.tenantDefaults]), tenants: configured,
            acceptsUnknown: true)
    }

    /// Leaves out the settings of a later release.
    private static func settings(_ json: JSONValue?) -> TenantOverrides {
        (json?.members ?? []).reduce(into: TenantOverrides()) {
            try? $0.set($1.name, to: $1.value.text ?? "")
        }
    }

    func limit(_ field: KeyPath<RecordConstraints, Int>) -> Int {
        constraints?[field]?.integer ?? .max
    }

    /// Adds a record that the cluster has, even if it exceeds a quota.
    mutating func add(existing record: any StoredRecord) {
        if let change = try? StoredChange.put(record) { _ = apply(change, record) }
    }

    /// Stores a record, unless the route of its kind would refuse it.
    mutating func put(_ wanted: any StoredRecord) throws {
        let record = asStored(wanted)
        let change = try StoredChange.put(record)
        try checkDeletion(record)
        if let definition = record as? any ManagedDefinition { try check(definition) }
        try checkLimits(change, record)
        guard apply(change, record) else {
            throw QueueError(
                .quotaExceeded, "the cluster has no room for more records of this kind; delete some"
            )
        }
    }

    private func checkDeletion(_ record: any StoredRecord) throws(QueueError) {
        if record is StoredDeletedTenant {
            let version = ClusterVersion(
                rawValue: UInt8(clamping: constraints?.clusterVersion ?? 0))
            guard !version.remembersDeletedTenants else { return }
            throw QueueError(.conflict, StoredDeletedTenant.versionRefusal)
        }
        guard !(record is StoredTenant),
            let tenant = (record as? StoredConnector)?.tenant ?? record.key.tenant,
            let obstacle = records.obstacle(toRecordsOf: tenant)
        else { return }
        guard !records.isPurging(tenant) else { throw QueueError(.conflict, obstacle) }
        // `tenants set` would admit the tenant's clients before its bans and rules are back.
        throw QueueError(
            .conflict,
            "tenant '\(tenant)' was deleted; to create it again, add the line "
                + #"{"kind":"tenants","name":"\#(tenant)","settings":{}} to the file, and import "#
                + "it together with the tenant's bans and rules")
    }

    /// A node dates a new stream.
    private func asStored(_ record: any StoredRecord) -> any StoredRecord {
        guard var stream = record as? StoredStream else { return record }
        stream.createdAt = records.stream(stream.name, in: stream.tenant)?.record.createdAt ?? now
        return stream
    }

    private mutating func apply(_ change: StoredChange, _ record: any StoredRecord) -> Bool {
        guard case .applied = records.apply([change], write: { _, _ in }) else {
            return false
        }
        // A node also ignores stored settings that contradict its file.
        if let tenant = record as? StoredTenant {
            try? tenants.store(tenant.settings, for: tenant.name)
        }
        return true
    }

    private func checkLimits(_ change: StoredChange, _ record: any StoredRecord) throws {
        if let tenant = record as? StoredTenant,
            let conflict = tenants.conflict(of: tenant.settings, for: tenant.name)
        {
            throw SettingError.contradiction(conflict)
        }
        // Measuring a tenant for each of a million users is slow, so see `checkQuota`.
        if change.key.kind == .rules { try checkQuota(for: [record]) }
    }

    /// Checks `TotalStoredRecordBytes` for records that are not stored yet.
    func checkQuota(for batch: [any StoredRecord]) throws(QueueError) {
        var quota = StoredQuota()
        let changes = batch.compactMap { try? StoredChange.put($0) }
        do {
            _ = try quota.admit(changes, to: records, isTenantKey: false, .init()) {
                tenants.settings(for: $0).totalStoredRecordBytes
            }
        } catch {
            throw QueueError(.quotaExceeded, error.text)
        }
    }

    private func check<Record: ManagedDefinition>(_ new: Record) throws(QueueError) {
        let name = "\(new.key.tenant?.text ?? "")/\(new.subject)"
        guard constraints?.deleting?.contains(name) != true else {
            throw QueueError(.conflict, "it is being deleted; retry when it is gone")
        }
        let old: Record? = records.record(new.key)?.record
        try new.check(replacing: old, in: records)
        if let stream = new as? StoredStream {
            try StreamQuota(
                clusterBytes: limit(\.streamBytes),
                tenantBytes: tenants.settings(for: stream.tenant).totalStreamBytes
            ).check(stream, replacing: old as? StoredStream, among: records.streams().map(\.record))
        }
        guard let connector = new as? StoredConnector else { return }
        if old == nil {
            try SinkAdministration.requireRoom(for: connector, in: records, most: limit(\.sinksMax))
        }
        if let sink = try ConnectorDefinition(connector).sink, let source = sink.source {
            let isNew = records.stream(source.stream, in: sink.homeTenant)?.record.createdAt == now
            try SinkAdministration.checkSource(of: sink, in: records, isNew: isNew, now: now)
        }
    }
}
