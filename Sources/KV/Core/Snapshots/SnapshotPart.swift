import Base

/// One part of a snapshot. A snapshot is a range's applied state as a single byte stream.
///
/// ```
///   stream:  version u8 = 1 | range's row of the state store bytes32
///            then in key order: key length u32 | value length u32 | key | value
/// ```
/// The keys are those of the state store. A part may end at any byte.
package struct SnapshotPart: Equatable, Sendable {
    package static let formatVersion: UInt8 = 1

    /// The last entry that the snapshot contains.
    package var position: LogPosition
    /// The offset of the first byte within the stream.
    package var offset: UInt64
    /// The CRC-32C of the whole stream up to the end of this part. It detects both a corrupt part
    /// and a part of another snapshot.
    package var sum: UInt32
    package var isLast: Bool
    package var bytes: [UInt8]

    package init(
        position: LogPosition, offset: UInt64, sum: UInt32, isLast: Bool, bytes: [UInt8]
    ) {
        self.position = position
        self.offset = offset
        self.sum = sum
        self.isLast = isLast
        self.bytes = bytes
    }

    package var end: UInt64 { offset + UInt64(bytes.count) }
}

/// Reads a point-in-time view of a range's applied state, part by part, for another node.
///
/// Used by one thread at a time. It holds the last part and a `RowStream`.
package final class SnapshotSource {
    package let position: LogPosition
    /// The bytes before the rows. They share no part with the rows.
    private let head: [UInt8]
    private var rows: RowStream
    /// The most recent part, kept because it may be requested again.
    private var last: SnapshotPart?

    /// Nil if the store has no such range.
    package init?(of range: RangeID, in store: any StateStore) throws(StoreError) {
        let view = try store.snapshot(of: .all)
        guard let row = try view.get(AppliedState.key(range)) else { return nil }
        guard let state = try? AppliedState(row.span.bytes) else {
            throw StoreError(.corruption, "state", "the metadata of \(range) is damaged")
        }
        position = LogPosition(index: state.logIndex, term: state.logTerm)
        rows = RowStream(
            RangeRows(in: state.storedBounds, of: view, with: nil),
            partBytesMax: SnapshotLimits.partBytesMax)
        var head = ByteWriter(capacity: row.count + 8)
        head.append(SnapshotPart.formatVersion)
        head.append(lengthPrefixed32: row.span.bytes)
        self.head = head.array
    }

    /// The part that starts at `offset`, which must be the next part or the most recent one. Nil
    /// for any other offset.
    package func part(at offset: UInt64) throws(StoreError) -> SnapshotPart? {
        if let last, last.offset == offset { return last }
        guard offset == last?.end ?? 0, last?.isLast != true else { return nil }
        let bytes =
            offset < head.count
            ? Array(head[Int(offset)...].prefix(SnapshotLimits.partBytesMax)) : try rows.next()
        let part = SnapshotPart(
            position: position, offset: offset,
            sum: Checksum.crc32c(bytes, from: last?.sum ?? 0),
            isLast: rows.isAtEnd, bytes: bytes)
        last = part
        return part
    }
}
