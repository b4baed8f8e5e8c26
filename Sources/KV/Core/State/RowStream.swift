import Base

/// The rows of a range as one stream of bytes, in the layout of `StateRows`. A snapshot and an
/// export read it in parts.
///
/// Used by one thread at a time. It holds about one part, because it reads a longer value piece by
/// piece. Only a value that the store has not divided is held whole.
struct RowStream {
    private var rows: RangeRows
    private let partBytesMax: Int
    /// Bytes that have been read but not returned yet.
    private var waiting: ArraySlice<UInt8> = []
    /// The value that continues `waiting`, and the offset of its next piece.
    private var open: (value: OmittedValue, offset: Int)?

    init(_ rows: RangeRows, partBytesMax: Int) {
        self.rows = rows
        self.partBytesMax = partBytesMax
    }

    var isAtEnd: Bool { waiting.isEmpty && open == nil && rows.isAtEnd }

    /// The next part, which may end inside a row. Only the last one may be empty.
    mutating func next() throws(StoreError) -> [UInt8] {
        while waiting.isEmpty, !isAtEnd { waiting = try read()[...] }
        let part = Array(waiting.prefix(partBytesMax))
        waiting = part.count < waiting.count ? waiting.dropFirst(part.count) : []
        return part
    }

    private mutating func read() throws(StoreError) -> [UInt8] {
        if let (value, offset) = open {
            let end = min(offset + partBytesMax, value.length)
            open = end < value.length ? (value, end) : nil
            return try rows.view.read(offset..<end, of: value)
        }
        let slice = try rows.next(
            ScanLimits(bytesMax: partBytesMax, rowsMax: .max, valueBytesMax: partBytesMax))
        guard let value = slice.omitted else { return slice.bytes }
        open = (value, 0)
        var head = ByteWriter(capacity: 8 + value.key.count)
        head.append(bigEndian: UInt32(value.key.count))
        head.append(bigEndian: UInt32(value.length))
        return slice.bytes + head.array + value.key
    }
}
