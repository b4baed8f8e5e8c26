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

    /// A copy of the whole table.
    package var snapshot: TenantTable { table.withLock { $0 } }

    /// Replaces the table with the result of applying `change` to it.
    package func replace(_ change: (TenantTable) -> TenantTable) {
        let (before, after) = table.withLock { table in
            let before = table
            table = change(table)
            published.publish(0, table.epoch)
            return (before, table)
        }
        note(before, after)
    }

    /// Replaces the settings that come from the replicated configuration.
    func replaceStored(_ settings: [TenantName: TenantOverrides]) {
        replace { table in
            var table = table
            table.replaceStored(settings)
            return table
        }
    }

    /// Changes the table and publishes its epoch.
    package func update<R: Sendable>(
        _ change: (inout TenantTable) throws(SettingError) -> R
    ) throws(SettingError) -> R {
        let (before, after, outcome) = table.withLock { table in
            let before = table
            let outcome = Result { () throws(SettingError) -> R in try change(&table) }
            published.publish(0, table.epoch)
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
        let most = Array(found.prefix(TenantChange.keptMax))
        guard !most.isEmpty else { return }
        changes.withLock { changes in
            changes.append(contentsOf: most.prefix(TenantChange.keptMax - changes.count))
        }
        published.add(1, 1)
    }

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
