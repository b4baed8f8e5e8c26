import Base

/// The process's tenant table, shared by all loops.
///
/// Each loop checks one atomic epoch per turn. It takes the lock only after a change or for a
/// tenant that it has not seen, never for a message. The configuration and the API are the writers.
package final class TenantStore: Sendable {
    private let table: Guarded<TenantTable>
    /// Cell 0 is the epoch. Cell 1 is the number of updates that were recorded in `changes`.
    private let published = AtomicCells(count: 2)
    private let changes = Guarded<[TenantChange]>([])
    /// Numbered by epoch.
    private let log = Guarded(RestrictionLog())

    package init(_ table: TenantTable = TenantTable()) {
        published.publish(0, table.epoch)
        self.table = Guarded(table)
    }

    /// Increases with every change.
    package var epoch: UInt64 { published.acquire(0) }

    package func settings(for tenant: TenantName) -> TenantSettings {
        table.withLock { $0.settings(for: tenant) }
    }

    package func isKnown(_ tenant: TenantName) -> Bool { table.withLock { $0.isKnown(tenant) } }

    package func admits(_ tenant: TenantName) -> Bool { table.withLock { $0.admits(tenant) } }

    package func isDeleted(_ tenant: TenantName) -> Bool { table.withLock { $0.isDeleted(tenant) } }

    /// The whole table. A change copies it while a snapshot exists.
    package var snapshot: TenantTable { table.withLock { $0 } }

    package func snapshot(of tenant: TenantName) -> TenantTable {
        table.withLock { $0.restricted(to: tenant) }
    }

    /// Replaces the table with the result of applying `change` to it.
    package func replace(_ change: (TenantTable) -> TenantTable) {
        let (before, after) = table.withLock { table in
            let before = table
            table = change(table)
            publish(table.epoch, for: nil)
            return (before, table)
        }
        note(before, after)
    }

    /// Takes the changes of the replicated configuration. Each costs the same however many tenants
    /// there are, because the table is not copied.
    func replaceStored(_ settings: [(TenantName, TenantOverrides?)]) {
        for (name, overrides) in settings {
            let (before, after) = table.withLock { table in
                let before = table.settings(for: name)
                table.replaceStored(overrides, for: name)
                publish(table.epoch, for: name)
                return (before, table.settings(for: name))
            }
            if let change = TenantChange(name, before, after) { note([change]) }
        }
    }

    /// Takes the deletions of the replicated configuration. No loop keeps a copy of them, so the
    /// epoch stays.
    func replaceDeleted(_ changes: [(TenantName, isDeleted: Bool)]) {
        for (name, isDeleted) in changes { table.withLock { $0.setDeleted(isDeleted, for: name) } }
    }

    /// Increases the epoch without changing a setting. The loops then also review the sinks for all
    /// tenants, for which they need no check of their own in each turn.
    func announceSinks() {
        table.withLock { table in
            table.advanceEpoch()
            publish(table.epoch, for: .standard)
        }
    }

    private func publish(_ epoch: UInt64, for tenant: TenantName?) {
        log.withLock { $0.add(epoch, for: tenant) }
        published.publish(0, epoch)
    }

    /// The tenants whose settings may have changed since `epoch`, or nil for all.
    package func changed(since epoch: UInt64) -> [TenantName]? {
        log.withLock { $0.tenants(after: epoch) }
    }

    /// Changes the table and publishes its epoch.
    package func update<R: Sendable>(
        _ change: (inout TenantTable) throws(SettingError) -> R
    ) throws(SettingError) -> R {
        let (before, after, outcome) = table.withLock { table in
            let before = table
            let outcome = Result { () throws(SettingError) -> R in try change(&table) }
            publish(table.epoch, for: nil)
            return (before, table, outcome)
        }
        note(before, after)
        return try outcome.get()
    }

    /// Records which settings changed. Runs outside the table's lock, because a table may have very
    /// many tenants.
    private func note(_ before: TenantTable, _ after: TenantTable) {
        guard before.epoch != after.epoch else { return }
        let found = after.names(differingFrom: before).lazy.compactMap { name in
            TenantChange(name, before.settings(for: name), after.settings(for: name))
        }
        note(Array(found.prefix(TenantChange.keptMax)))
    }

    private func note(_ most: [TenantChange]) {
        guard !most.isEmpty else { return }
        changes.withLock { changes in
            changes.append(contentsOf: most.prefix(TenantChange.keptMax - changes.count))
        }
        published.add(1, 1)
    }

    /// Whether `takeChanges` may return any.
    package func hasChanges(since seen: UInt64) -> Bool { published.acquire(1) != seen }

    /// Removes and returns the changes since the last call, so that the caller can report them.
    /// Covers at most `keptMax` tenants.
    package func takeChanges(since seen: inout UInt64) -> [TenantChange] {
        let count = published.acquire(1)
        guard count != seen else { return [] }
        seen = count
        return changes.withLock { changes in
            defer { changes = [] }
            return changes
        }
    }
}

/// The settings of one tenant that changed.
package struct TenantChange: Equatable, Sendable {
    /// The maximum number of changes buffered until `takeChanges`. Further changes are not
    /// reported.
    static let keptMax = 1_000

    package let tenant: TenantName
    /// The names of the changed settings.
    package let settings: [String]

    init?(_ tenant: TenantName, _ before: TenantSettings, _ after: TenantSettings) {
        guard before != after else { return nil }
        self.tenant = tenant
        settings = SettingTable.rows.filter { $0.read(before) != $0.read(after) }.map(\.name)
    }
}
