import Base

/// Where the log has the bytes of a large entry, or some of them.
package struct LogPlace: Equatable, Sendable {
    package var segment: UInt64
    package var offset: Int
    package var count: Int

    package init(segment: UInt64, offset: Int, count: Int) {
        self.segment = segment
        self.offset = offset
        self.count = count
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: segment)
        writer.append(bigEndian: UInt64(offset))
        writer.append(bigEndian: UInt32(count))
    }

    init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        segment = try reader.readUInt64(bytes)
        offset = Int(clamping: try reader.readUInt64(bytes))
        count = Int(try reader.readUInt32(bytes))
    }
}
