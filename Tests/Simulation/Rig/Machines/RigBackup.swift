import Backups
import Base
import Inbox
import KV
import Policy
import RangeSimulation

/// The rows that a backup takes from the last checkpoint of a single node.
struct RigBackup: RestoreSource {
    let position: (version: ClusterVersion, time: WallTime, term: UInt64)
    private let store: MemoryStateStore

    init(_ disk: RigDisk, version: ClusterVersion, time: WallTime) {
        store = disk.store
        let states = disk.states
        position = (
            version, states.map(\.time).reduce(time, max), states.map(\.logTerm).reduce(0, max)
        )
    }

    func forEachConfigurationRow(_ body: (Pair) throws(StoreError) -> Void) throws(StoreError) {
        for pair in rows(of: .system, within: ConfigurationRows.keys) { try body(pair) }
    }

    func forEachInboxRow(
        _ body: (InboxRowReader.Row, InboxRowReader.Record?, Pair) throws(StoreError) -> Void
    ) throws(StoreError) {
        var reader = InboxRowReader()
        for pair in rows(of: .inbox) {
            guard let row = reader.read(key: pair.key, value: pair.value) else {
                preconditionFailure("a restore cannot read the row \(pair.key)")
            }
            try body(row, reader.record, pair)
        }
    }

    func forEachRetainedRow(_ body: (Pair) throws(StoreError) -> Void) throws(StoreError) {
        for pair in rows(of: .retain) { try body(pair) }
    }

    private func rows(of kind: StoreKind, within bounds: KeyBounds = .all) -> [Pair] {
        let end = bounds.end.map { [kind.rawValue] + $0 } ?? [kind.rawValue + 1]
        var rows: [Pair] = []
        store.forEachRow(in: KeyBounds(start: [kind.rawValue] + bounds.start, end: end)) {
            key, value in
            rows.append((Array(key.array.dropFirst()), value.array))
        }
        return rows
    }
}
