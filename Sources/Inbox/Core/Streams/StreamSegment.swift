import Base

/// The summary of consecutive messages of a partition, which are indexed and trimmed together.
struct StreamSegment {
    var first: UInt64
    var count: UInt32 = 0
    var bytes: UInt64 = 0
    /// The range times at which the first and the last message were appended, in milliseconds.
    var firstTime: UInt64 = 0
    var lastTime: UInt64 = 0
    /// The earliest and the latest wall time of a publish. Wall times are in no order.
    var wallMin = UInt64.max
    var wallMax: UInt64 = 0

    init(first: UInt64) { self.first = first }

    var end: UInt64 { first + UInt64(count) }
    var offsets: Range<UInt64> { first..<end }

    mutating func add(bytes: Int, at time: UInt64, wall: UInt64) {
        if count == 0 { firstTime = time }
        count += 1
        self.bytes += UInt64(bytes)
        lastTime = time
        wallMin = min(wallMin, wall)
        wallMax = max(wallMax, wall)
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: count)
        for field in [bytes, firstTime, lastTime, wallMin, wallMax] {
            writer.append(bigEndian: field)
        }
    }

    init(first: UInt64, _ row: inout FieldReader) {
        self.first = first
        count = row.u32()
        bytes = row.u64()
        firstTime = row.u64()
        lastTime = row.u64()
        wallMin = row.u64()
        wallMax = row.u64()
    }
}
