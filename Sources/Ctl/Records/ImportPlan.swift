import JSONCoding
import Policy

/// Decides what an import does with each record of a file, given the records of the cluster.
/// Only what differs is sent, so a repeated import continues where the last one stopped.
struct ImportPlan {
    /// What an import does with a record.
    enum Action: String, CaseIterable {
        case created, replaced, unchanged, skipped
    }

    /// A record of the file, and its action.
    struct Step {
        let entry: ExportFile.Entry
        let action: Action
        /// Whether a sink or source is stored as paused.
        var pauses = false
        var warning: String?
        /// The cluster's record, if there is one.
        var old: JSONValue?

        var record: ExportedRecord { entry.record }
        /// Begins an error about the record.
        var place: String { "\(entry.line.path):\(entry.line.number): \(record.subject)" }
        var isChange: Bool { action == .created || action == .replaced }
        /// Whether it stores a `ClosedTenant` at first, and the file's settings after all records.
        var opensLast: Bool {
            record.kind == .tenants && action == .replaced && old.map(ClosedTenant.matches) == true
        }
    }

    /// Milliseconds since 1970.
    private let now: Int
    private let pausesConnectors: Bool
    private let changesVoters: Bool
    /// The cluster's records. Bounded by the limits of the stored configuration.
    private var existing: [ExportedRecord.Identity: (content: [UInt8], json: JSONValue)] = [:]
    /// Bounded by the deleted tenants of the file.
    private var implicitTenants: Set<TenantName> = []

    init(now: Int, pausesConnectors: Bool, changesVoters: Bool) {
        self.now = now
        self.pausesConnectors = pausesConnectors
        self.changesVoters = changesVoters
    }

    /// Notes a record of the cluster.
    mutating func add(existing record: ExportedRecord) {
        existing[record.identity] = (record.content, record.json)
    }

    /// Notes a tenant of the cluster that has no record of its own.
    mutating func add(implicit tenant: TenantName) { implicitTenants.insert(tenant) }

    func step(for entry: ExportFile.Entry) throws(CtlError) -> Step {
        let old = existing[entry.record.identity]?.json
        do {
            var step = decide((entry.line, try entry.record.completed(from: old)))
            step.old = old
            return step
        } catch {
            throw CtlError(.refused, "\(entry.line.path):\(entry.line.number): \(error)")
        }
    }

    private func decide(_ entry: ExportFile.Entry) -> Step {
        let record = entry.record
        let old = existing[record.identity]
        let action: Action =
            old == nil ? .created : old?.content == record.content ? .unchanged : .replaced
        func skipped(_ reason: String) -> Step {
            Step(entry: entry, action: .skipped, warning: "\(record.subject): skipped; \(reason)")
        }
        if action != .unchanged, let end = record.json["expiresAt"]?.integer, end <= now {
            return skipped("it has expired")
        }
        if record.isDeletion, action != .unchanged,
            action == .replaced || record.tenant.map(implicitTenants.contains) == true
        {
            return skipped("the file says that it was deleted, but it exists in this cluster")
        }
        switch record.kind {
        case .tenants where action == .replaced && old?.json["deleted"] == .flag(true):
            let text = "was deleted in this cluster; the import creates it again"
            return Step(entry: entry, action: action, warning: "\(record.subject): \(text)")
        case .keys where action == .replaced:
            // It may be the key of this very import, or the last one of an administrator.
            return skipped("another key has this name; delete that key to import this one")
        case .voters where action != .unchanged && !changesVoters:
            // The numbers of a smaller cluster would make this one tolerate fewer failures.
            return skipped(
                "the file has \(record.json.cell("voters")), and the cluster has another number; "
                    + "'--only voters' changes it")
        case .sinks, .sources:
            let pauses = pausesConnectors || record.isPaused
            let wasPaused = old?.json["paused"] == .flag(true)
            return Step(
                entry: entry,
                action: action == .unchanged && pauses && !wasPaused ? .replaced : action,
                pauses: pauses,
                warning: wasPaused && !pauses
                    ? "\(record.subject): stays paused; use 'apus ctl \(record.kind) resume'" : nil)
        case .tenants, .bans, .rules, .streams, .groups, .users, .keys, .balancer, .voters:
            return Step(entry: entry, action: action)
        }
    }
}
