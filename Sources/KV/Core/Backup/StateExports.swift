import Base

/// The open exports of a node. An export is the rows of one range at one log index, read in parts
/// from a point-in-time view of the state store and a copy of the changes that it lacks. It thus
/// needs no disk space. Later splits and leader changes do not affect it.
///
/// Changes with large records are not copied. The export then has only the view, and must wait for
/// a checkpoint.
///
/// Used by one thread at a time. Bounded by `BackupLimits.exportsMax`; each export holds those
/// changes and a `RowStream`.
package final class StateExports {
    /// A replica at one log index, as far as the state store does not have it.
    package struct Source: Sendable {
        package let state: AppliedState
        let changes: UnwrittenChanges?
        /// The index that the store must contain.
        let neededIndex: UInt64

        package init(state: AppliedState, changes: UnwrittenChanges) {
            self.state = state
            self.changes = changes
            neededIndex = 0
        }

        /// The replica at whichever index the store has, from `index` on.
        package init(state: AppliedState, storedThrough index: UInt64) {
            self.state = state
            changes = nil
            neededIndex = index
        }
    }

    /// The result of `open`.
    package enum Opening {
        case opened
        /// The store has gone beyond the source since it was copied.
        case outdated
        /// The store has not reached the source yet.
        case early
        case tooMany
    }

    /// Consecutive bytes of an export, in the layout of `StateRows`. A part may end inside a row.
    package struct Part: Equatable, Sendable {
        package var bytes: [UInt8]
        package var isLast: Bool

        package init(bytes: [UInt8], isLast: Bool) {
            self.bytes = bytes
            self.isLast = isLast
        }
    }

    private struct Export {
        var rows: RowStream
        /// The number of bytes returned so far.
        var offset: UInt64 = 0
        var usedAt: Instant
    }

    private let store: any StateStore
    private var exports: [UInt64: Export] = [:]

    package init(_ store: any StateStore) { self.store = store }

    package var count: Int { exports.count }

    /// Opens the export `number` of those rows of a range that are within `keys`.
    package func open(
        _ number: UInt64, of source: Source, within keys: KeyBounds, now: Instant
    ) throws(StoreError) -> Opening {
        guard exports.count < BackupLimits.exportsMax else { return .tooMany }
        let (view, range) = (try store.snapshot(of: .all), source.state.descriptor)
        guard let row = try view.get(AppliedState.key(range.id)) else { return .outdated }
        guard let state = try? AppliedState(row.span.bytes) else {
            throw StoreError(.corruption, "state", "the metadata of \(range.id) is damaged")
        }
        guard state.logIndex <= source.state.logIndex else { return .outdated }
        guard state.logIndex >= source.neededIndex else { return .early }
        // Only the changes could bring the rows from before a split up to date.
        if source.changes == nil, state.descriptor.bounds != range.bounds { return .outdated }
        let bounds = AppliedState.stored(range.bounds.intersection(keys), of: range.id.store)
        let rows = RangeRows(in: bounds, of: view, with: source.changes)
        exports[number] = Export(
            rows: RowStream(rows, partBytesMax: BackupLimits.partBytesMax), usedAt: now)
        return .opened
    }

    /// Returns the next part, or nil if the export is not open or not at `offset`. The export is
    /// closed after its last part and after an error.
    package func read(
        _ number: UInt64, at offset: UInt64, now: Instant
    ) throws(StoreError) -> Part? {
        guard exports[number]?.offset == offset, var export = exports.removeValue(forKey: number)
        else { return nil }
        let bytes = try export.rows.next()
        export.offset += UInt64(bytes.count)
        export.usedAt = now
        let isLast = export.rows.isAtEnd
        if !isLast { exports[number] = export }
        return Part(bytes: bytes, isLast: isLast)
    }

    /// Returns false if the export was not open.
    package func close(_ number: UInt64) -> Bool { exports.removeValue(forKey: number) != nil }

    package func closeIdle(now: Instant) {
        exports = exports.filter { now < $0.value.usedAt + BackupLimits.exportIdleTime }
    }
}
