import Base

/// Receives the parts of a range's snapshot and writes its rows to a staging area until all have
/// arrived.
///
/// Used by one thread at a time. Every part is validated. An invalid part ends the intake and
/// leaves the store unchanged. It holds one part, because it passes each value on as it arrives.
package final class SnapshotIntake {
    /// The result of receiving a part.
    package enum Verdict: Equatable, Sendable {
        case more
        /// The snapshot is complete. Carries the term history of the range's log up to the
        /// snapshot.
        case complete(TermHistory)
        /// The snapshot is invalid, for the given reason.
        case refused(String)
        /// The disk has no room for the snapshot at present.
        case postponed
    }

    package let range: RangeID
    /// The range's metadata, once it has arrived.
    package private(set) var state: AppliedState?
    private let rows: any StateIntake
    private var offset: UInt64 = 0
    private var sum: UInt32 = 0
    /// The start of the metadata, or of a row whose key has not arrived whole.
    private var pending: [UInt8] = []
    /// How many bytes of the last value have not arrived yet.
    private var missingCount = 0
    private var lastKey: [UInt8] = []
    private(set) var isComplete = false

    private struct Refusal: Error { var reason: String }

    package init(of range: RangeID, in store: any StateStore) throws(StoreError) {
        self.range = range
        rows = try store.beginIntake()
    }

    package func take(_ part: SnapshotPart) -> Verdict {
        guard !isComplete, part.offset == offset,
            part.sum == Checksum.crc32c(part.bytes, from: sum)
        else { return .refused("invalid part at offset \(part.offset), expected at \(offset)") }
        offset = part.end
        sum = part.sum
        pending += part.bytes
        do throws(Refusal) {
            try takeRows(part.position)
            guard part.isLast else { return .more }
            guard let state, pending.isEmpty, missingCount == 0 else {
                throw Refusal(reason: "ends within a row")
            }
            isComplete = true
            return .complete(state.history)
        } catch {
            return .refused(error.reason)
        }
    }

    /// Consumes `pending`, up to a row whose key is incomplete.
    private func takeRows(_ position: LogPosition) throws(Refusal) {
        let all = pending
        let bytes = all.span.bytes
        var reader = ByteReader(bytes)
        if state == nil {
            guard let version = try? reader.readUInt8(bytes) else { return }
            if version != SnapshotPart.formatVersion {
                throw Refusal(reason: "has unsupported format version \(version)")
            }
            guard let row = try? reader.takeLengthPrefixed32(bytes) else { return }
            try takeHead(bytes.extracting(row.range), position)
        }
        var taken = reader.offset
        if missingCount > 0, let piece = try? reader.take(min(missingCount, all.count - taken)) {
            extendValue(by: bytes.extracting(piece.range))
            taken = reader.offset
        }
        while let (key, length) = try nextRow(bytes, &reader),
            let value = try? reader.take(min(length, all.count - reader.offset))
        {
            try takeRow(bytes.extracting(key.range), bytes.extracting(value.range), length: length)
            taken = reader.offset
        }
        pending = Array(all[taken...])
    }

    /// Parses the next row up to its value. Returns nil if that much has not arrived.
    private func nextRow(
        _ bytes: RawSpan, _ reader: inout ByteReader
    ) throws(Refusal) -> (key: ByteRange, length: Int)? {
        guard let keyCount = try? reader.readUInt32(bytes),
            let valueCount = try? reader.readUInt32(bytes)
        else { return nil }
        if Int(keyCount) > RangeLimits.keyBytesMax * 2
            || Int(valueCount) > RangeLimits.commandBytesMax * 2
        {
            throw Refusal(reason: "has an oversized row of \(keyCount) + \(valueCount) bytes")
        }
        guard let key = try? reader.take(Int(keyCount)) else { return nil }
        return (key, Int(valueCount))
    }

    private func takeHead(_ row: RawSpan, _ position: LogPosition) throws(Refusal) {
        guard let found = try? AppliedState(row), found.descriptor.id == range,
            LogPosition(index: found.logIndex, term: found.logTerm) == position
        else { throw Refusal(reason: "has invalid or mismatched range metadata") }
        state = found
        let own = found.row
        own.key.withRawSpan { key in own.value.withRawSpan { rows.put(key, $0) } }
    }

    /// `value` is the start of `length` bytes.
    private func takeRow(_ key: RawSpan, _ value: RawSpan, length: Int) throws(Refusal) {
        guard let state, state.storedBounds.contains(key), KeyOrder.compare(lastKey, key) < 0 else {
            throw Refusal(reason: "has a key that is out of bounds or out of order")
        }
        lastKey = key.array
        if value.byteCount == length { return rows.put(key, value) }
        rows.beginValue(of: key, length: length)
        missingCount = length
        extendValue(by: value)
    }

    private func extendValue(by piece: RawSpan) {
        rows.extend(by: piece)
        missingCount -= piece.byteCount
    }

    /// Atomically and durably replaces the rows within `bounds` with the snapshot's rows.
    func finish(replacing bounds: [KeyBounds]) throws(StoreError) {
        invariant(isComplete, "cannot install an incomplete snapshot of \(range)")
        for bounds in bounds { rows.deleteRange(bounds) }
        try rows.finish()
    }
}
