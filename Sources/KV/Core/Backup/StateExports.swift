import Base

/// The open exports of a node. An export is the rows of one range at one log index, read in parts
/// from a point-in-time view of the state store. Later splits and leader changes do not affect it.
///
/// Used by one thread at a time. Bounded by `BackupLimits.exportsMax`; each export holds the rows
/// of one part, or one row if that is larger.
package final class StateExports {
    /// The result of `open`.
    package enum Opening {
        case opened(AppliedState)
        /// The store does not have the range up to the index yet. A checkpoint is needed.
        case behind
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
        let view: any StateView
        /// The keys that remain to be read.
        var rest: KeyBounds?
        /// Bytes that have been read but not returned yet.
        var waiting: ArraySlice<UInt8> = []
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
        _ number: UInt64, of range: RangeID, through index: UInt64, within keys: KeyBounds,
        now: Instant
    ) throws(StoreError) -> Opening {
        guard exports.count < BackupLimits.exportsMax else { return .tooMany }
        let view = try store.snapshot(of: .all)
        guard let row = try view.get(AppliedState.key(range)) else { return .behind }
        guard let state = try? AppliedState(row.span.bytes) else {
            throw StoreError(.corruption, "state", "the metadata of \(range) is damaged")
        }
        guard state.logIndex >= index else { return .behind }
        let rest = AppliedState.stored(state.descriptor.bounds.intersection(keys), of: range.store)
        exports[number] = Export(view: view, rest: rest, usedAt: now)
        return .opened(state)
    }

    /// Returns the next part, or nil if the export is not open or not at `offset`. The export is
    /// closed after its last part and after an error.
    package func read(
        _ number: UInt64, at offset: UInt64, now: Instant
    ) throws(StoreError) -> Part? {
        guard exports[number]?.offset == offset, var export = exports.removeValue(forKey: number)
        else { return nil }
        if export.waiting.isEmpty, let bounds = export.rest {
            let limits = ScanLimits(bytesMax: BackupLimits.partBytesMax, rowsMax: .max)
            let rows = try export.view.scan(bounds, limits)
            export.waiting = rows.bytes[...]
            export.rest = rows.next.map { KeyBounds(start: $0, end: bounds.end) }
        }
        let bytes = Array(export.waiting.prefix(BackupLimits.partBytesMax))
        export.waiting = export.waiting.dropFirst(bytes.count)
        export.offset += UInt64(bytes.count)
        export.usedAt = now
        let isLast = export.waiting.isEmpty && export.rest == nil
        if !isLast { exports[number] = export }
        return Part(bytes: bytes, isLast: isLast)
    }

    /// Returns false if the export was not open.
    package func close(_ number: UInt64) -> Bool { exports.removeValue(forKey: number) != nil }

    package func closeIdle(now: Instant) {
        exports = exports.filter { now < $0.value.usedAt + BackupLimits.exportIdleTime }
    }
}
