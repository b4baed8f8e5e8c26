import Base

/// The summary of consecutive messages of a partition, which are indexed and trimmed together.
package struct StreamSegment: WireRecord {
    var first: UInt64
    var count: UInt32 = 0
    var bytes: UInt64 = 0
    /// The range times at which the first and the last message were appended, in milliseconds.
    var firstTime: UInt64 = 0
    var lastTime: UInt64 = 0
    /// The earliest and the latest wall time of a publish. Wall times are in no order.
    var wallMin = UInt64.max
    var wallMax: UInt64 = 0
    /// Bit n is set if message n has been erased. Its last word is not 0. The segment is sealed.
    private var erased: [UInt64] = []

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

    /// Returns false if the message was erased before.
    mutating func erase(_ offset: UInt64) -> Bool {
        let (word, bit) = Int(offset - first).quotientAndRemainder(dividingBy: UInt64.bitWidth)
        while erased.count <= word { erased.append(0) }
        guard erased[word] & 1 << bit == 0 else { return false }
        erased[word] |= 1 << bit
        return true
    }

    /// The messages from this offset on that have not been erased.
    func messages(from offset: UInt64) -> UInt64 {
        let start = max(first, offset)
        let erasedCount = erased.enumerated().reduce(0) { count, word in
            let passed = max(Int(start - first) - word.offset * UInt64.bitWidth, 0)
            return count + (word.element >> passed).nonzeroBitCount
        }
        return end - start - UInt64(erasedCount)
    }

    /// The offset after the newest erased message, or 0.
    var erasedEnd: UInt64 {
        erased.last.map { first + UInt64(erased.count * UInt64.bitWidth - $0.leadingZeroBitCount) }
            ?? 0
    }

    /// `first` is in the key of the row.
    package init(first: UInt64, _ row: inout FieldReader) {
        self.init(&row)
        self.first = first
    }

    package static var blank: Self { Self(first: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&count)
        wire.field(&bytes)
        wire.field(&firstTime)
        wire.field(&lastTime)
        wire.field(&wallMin)
        wire.field(&wallMax)
        for word in erased { wire.put(word) }
        while !wire.unread.isEmpty { erased.append(wire.read()) }
    }
}
