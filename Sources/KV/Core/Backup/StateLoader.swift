import Base

/// Writes rows that arrive in any order to the state store of a node that is not running.
///
/// Used by one thread. It holds at most `BackupLimits.loadBytesMax` for each store. If a key is put
/// twice, the later value wins.
package final class StateLoader {
    private struct Batch {
        var rows: [(key: [UInt8], value: [UInt8])] = []
        var byteCount = 0
    }

    /// The memory that a row takes besides its bytes.
    private static let rowOverhead = 96

    private let store: any StateStore
    private var batches: [StoreKind: Batch] = [:]

    package init(_ store: any StateStore) { self.store = store }

    /// `key` is the state machine's key, without the number of its store.
    package func put(_ kind: StoreKind, key: [UInt8], value: [UInt8]) throws(StoreError) {
        var batch = batches.removeValue(forKey: kind) ?? Batch()
        batch.rows.append(([kind.rawValue] + key, value))
        batch.byteCount += key.count + value.count + Self.rowOverhead
        guard batch.byteCount < BackupLimits.loadBytesMax else { return try write(batch.rows) }
        batches[kind] = batch
    }

    /// Writes the remaining rows, and then the ranges that hold them.
    package func finish(_ states: [AppliedState]) throws(StoreError) {
        for kind in StoreKind.allCases { try write(batches.removeValue(forKey: kind)?.rows ?? []) }
        try write(states.map(\.row))
    }

    private func write(_ rows: [(key: [UInt8], value: [UInt8])]) throws(StoreError) {
        let order = rows.indices.sorted {
            let order = KeyOrder.compare(rows[$0].key, rows[$1].key)
            return order == 0 ? $0 > $1 : order < 0
        }
        try store.ingest { writer in
            var last: [UInt8]?
            for index in order where rows[index].key != last {
                let (key, value) = rows[index]
                key.withRawSpan { key in value.withRawSpan { writer.put(key, $0) } }
                last = key
            }
        }
    }
}

extension AppliedState {
    /// The state of a restored range, whose rows were written at range times up to `time` and in
    /// terms up to `term`.
    ///
    /// Stamps and versions derive from the time, so it must not go back. An inbox range continues
    /// in the term of a recovery, which makes its outboxes skip ahead: the backup of a receiver may
    /// be newer than that of the publisher, and would take new messages for duplicates.
    package init(restoring descriptor: RangeDescriptor, time: WallTime, term: UInt64) {
        self.init(descriptor)
        self.time = WallTime(milliseconds: time.milliseconds + 1)
        guard descriptor.id.store == .inbox else { return }
        logTerm = (term / RecoveryLimits.termLeap + 1) * RecoveryLimits.termLeap
        history = TermHistory(from: LogPosition(index: logIndex, term: logTerm))
        self.descriptor.leaderTerm = logTerm
    }
}
