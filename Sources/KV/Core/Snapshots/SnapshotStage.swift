import Base

/// Manages the snapshots that a node sends and receives, on top of its state store.
///
/// Used by one thread at a time. Its state is not persisted, so transfers start again after a
/// restart. Bounded by `SnapshotLimits.sendingMax` and `receivingMax`, which its callers enforce.
///
/// A snapshot's rows are staged separately until they are complete, and then replace the range's
/// local rows in one step. A replica therefore always has either its old state or the snapshot's,
/// even after a crash. See "A snapshot replaces a replica atomically" in
/// Docs/Internals/DECISIONS.md.
package final class SnapshotStage {
    private let store: any StateStore
    /// Keyed by transfer number.
    private var sources: [UInt64: SnapshotSource] = [:]
    private var intakes: [RangeID: (number: UInt64, intake: SnapshotIntake)] = [:]

    package init(_ store: any StateStore) { self.store = store }

    // MARK: Sending

    /// The part at an offset, or nil if there is no such range or part.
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

    /// Accepts the next part. A first part discards any earlier transfer of the range. If
    /// `freeBytes` is too low, the transfer is discarded and postponed. Without `mayGrow`, so is a
    /// snapshot of several parts that frees no space.
    package func take(
        _ part: SnapshotPart, of range: RangeID, number: UInt64, freeBytes: UInt64 = .max,
        mayGrow: Bool = true
    ) throws(StoreError) -> SnapshotIntake.Verdict {
        if !hasRoom(for: part, of: range, freeBytes: freeBytes, mayGrow: mayGrow) {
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

    /// A small snapshot needs less room, as does one that frees space: it may end the shortage.
    private func hasRoom(
        for part: SnapshotPart, of range: RangeID, freeBytes: UInt64, mayGrow: Bool
    ) -> Bool {
        let fits = freeBytes >= SnapshotLimits.freeBytesMin || part.end <= freeBytes / 16
        if fits, mayGrow { return true }
        // The bounds are known once the range's metadata has arrived.
        guard part.offset > 0, let state = intakes[range]?.intake.state else { return fits }
        // As in `SpaceReclaimer`, rewriting a range pays once it has lost a quarter.
        let freesSpace = part.end <= store.approximateSize(of: state.storedBounds) / 4 * 3
        // A quorum may wait for a replica that the node already has.
        let isWanted = freesSpace || mayGrow && (try? store.get(AppliedState.key(range))) != nil
        return isWanted && (fits || freeBytes >= FullDiskLimits.floorBytes)
    }

    package func drop(_ range: RangeID) { intakes[range] = nil }

    /// Replaces the range's local rows, whose bounds are `old` if it has any, with a complete
    /// snapshot. Returns nil and changes nothing in two cases. The store may have another range in
    /// those bounds, which has been split but not checkpointed since. Or the store may have a
    /// replica of this range that the calling worker does not host, because it was split off a
    /// range on another worker in the meantime.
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
            // Nothing has changed, and a retry may find enough space.
            if error.kind == .full { return nil }
            throw error
        }
    }

    /// Reads as many rows for a machine as one turn of its worker can load.
    package func rows(in bounds: KeyBounds) throws(StoreError) -> StateRows {
        try store.scan(bounds, ScanLimits(bytesMax: 1 << 20, rowsMax: 8_192))
    }

    /// Removes a range's rows and its metadata row.
    package func remove(_ range: RangeID, _ bounds: KeyBounds) throws(StoreError) {
        try store.ingest { writer in
            AppliedState.key(range).withRawSpan { writer.delete($0) }
            writer.deleteRange(AppliedState.stored(bounds, of: range.store))
        }
    }
}

extension AppliedState {
    /// A key after all rows, which marks that the store has been given the node's initial ranges. A
    /// range that is missing from a marked store has been removed.
    private static let mark: [UInt8] = [0xFF]

    package static func isMarked(_ store: any StateView) throws(StoreError) -> Bool {
        try store.get([mark])[0] != nil
    }

    /// Writes the marker together with the node's initial ranges, or with the ranges left by a
    /// release that wrote no marker.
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
