import Base

/// A length of a node's log: a segment, and a size within it. Every start begins a new segment.
///
/// ```
///   segment u64 | size u32
/// ```
package struct LogMark: Comparable, Sendable {
    package static let zero = LogMark(segment: 0, size: 0)

    package var segment: UInt64
    package var size: Int

    package init(segment: UInt64, size: Int) {
        self.segment = segment
        self.size = size
    }

    package static func < (left: LogMark, right: LogMark) -> Bool {
        (left.segment, left.size) < (right.segment, right.size)
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: segment)
        writer.append(bigEndian: UInt32(clamping: size))
    }

    init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        segment = try reader.readUInt64(bytes)
        size = Int(try reader.readUInt32(bytes))
    }
}
