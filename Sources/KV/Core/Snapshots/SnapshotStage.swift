import Base

/// The snapshots that a node reads for others and takes from them, over its state store.
///
/// Used by one thread at a time. What it holds ends with the process: whoever was at it begins
/// again. Bounded by `SnapshotLimits.sendingMax` and `receivingMax`, which its users keep.
///
/// The rows of a snapshot lie apart until they are complete, and then take the place of what the
/// range had here in one step. So a replica is at any time what it was or what the snapshot says:
/// no crash finds it between the two. See Docs/DECISIONS.md, 41.
package final class SnapshotStage {
    private let store: any StateStore
    /// By number of the transfer.
    private var sources: [UInt64: SnapshotSource] = [:]
    private var intakes: [RangeID: (number: UInt64, intake: SnapshotIntake)] = [:]

    package init(_ store: any StateStore) { self.store = store }

    // MARK: Sending

    /// The piece at an offset; nil if there is no such range or no such piece.
    package func read(
        _ range: RangeID, number: UInt64, at offset: UInt64
    ) throws(StoreError) -> SnapshotPart? {
        if sources[number] == nil, offset == 0 {
            sources[number] = try SnapshotSource(of: range, in: store)
        }
        return try sources[number]?.part(at: offset)
    }

    package func close(_ number: UInt64) { sources[number] = nil }

    // MARK: Receiving

    /// Takes the next piece; the first one begins anew whatever there was of the range. With too
    /// few `freeBytes` on the disk, what has come goes; but a small one may put an end to that.
    package func take(
        _ part: SnapshotPart, of range: RangeID, number: UInt64, freeBytes: UInt64 = .max
    ) throws(StoreError) -> SnapshotIntake.Verdict {
        if freeBytes < SnapshotLimits.freeBytesMin, part.end > freeBytes / 16 {
            intakes[range] = nil
            return .postponed
        }
        if part.offset == 0 {
            intakes[range] = nil
            intakes[range] = (number, try SnapshotIntake(of: range, in: store))
        }
        guard let (known, intake) = intakes[range], known == number else {
            return .refused("no matching transfer is in progress")
        }
        let verdict = intake.take(part)
        if case .refused = verdict { intakes[range] = nil }
        return verdict
    }

    package func drop(_ range: RangeID) { intakes[range] = nil }

    /// Puts a complete snapshot in place of what the range had here, `old` if anything. Nil, and
    /// nothing has changed, while the store has another range in those bounds: one that has been
    /// cut, and that does not know it here yet. Nor does it take the place of a replica that the
    /// asking home does not have: it was cut off one of another home meanwhile.
    package func install(
        _ range: RangeID, replacing old: KeyBounds?
    ) throws(StoreError) -> AppliedState? {
        guard let (_, intake) = intakes.removeValue(forKey: range), intake.isComplete,
            let state = intake.state
        else { return nil }
        let bounds = [old, state.descriptor.bounds].compactMap { $0 }
        for other in try AppliedState.all(in: store)
        where other.descriptor.id.store == range.store {
            if other.descriptor.id == range, old != nil { continue }
            if bounds.contains(where: other.descriptor.bounds.overlaps) { return nil }
        }
        do throws(StoreError) {
            try intake.finish(replacing: bounds.map { AppliedState.stored($0, of: range.store) })
            return state
        } catch {
            // Nothing has changed, and there may be room later.
            if error.kind == .full { return nil }
            throw error
        }
    }

    /// Rows for a machine, as many as one turn of its worker may take.
    package func rows(in bounds: KeyBounds) throws(StoreError) -> StateRows {
        try store.scan(bounds, ScanLimits(bytesMax: 1 << 20, rowsMax: 8_192))
    }

    /// Removes a range's rows, and what says that it is here.
    package func remove(_ range: RangeID, _ bounds: KeyBounds) throws(StoreError) {
        try store.ingest { writer in
            AppliedState.key(range).withRawSpan { writer.delete($0) }
            writer.deleteRange(AppliedState.stored(bounds, of: range.store))
        }
    }
}

extension AppliedState {
    /// Behind every row: the store has been given what a node begins with. Whatever it lacks from
    /// then on was removed.
    private static let mark: [UInt8] = [0xFF]

    package static func isMarked(_ store: any StateView) throws(StoreError) -> Bool {
        try store.get([mark])[0] != nil
    }

    /// Writes what a node begins with, or has from a version that left no mark.
    package static func begin(
        _ store: any StateStore, with states: [AppliedState]
    ) throws(StoreError) {
        let rows = states.map(\.row).sorted { $0.key.lexicographicallyPrecedes($1.key) }
        try store.ingest { writer in
            for row in rows + [(key: mark, value: [1])] {
                row.key.withRawSpan { key in row.value.withRawSpan { writer.put(key, $0) } }
            }
        }
    }

    /// Every range that a store has.
    package static func all(in store: any StateView) throws(StoreError) -> [AppliedState] {
        var found: [AppliedState] = []
        var bounds = KeyBounds(prefix: [AppliedState.area])
        while true {
            let rows = try store.scan(bounds, ScanLimits(bytesMax: 1 << 20, rowsMax: 1024))
            var isDamaged = false
            rows.forEach { _, value in
                if let state = try? AppliedState(value) {
                    found.append(state)
                } else {
                    isDamaged = true
                }
            }
            if isDamaged { throw StoreError(.corruption, "state", "range metadata is damaged") }
            guard let next = rows.next else { return found }
            bounds.start = next
        }
    }
}
