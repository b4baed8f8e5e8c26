import Base
import MQTT

/// What remains of a message that was purged by its topic: a short hash of each topic level.
///
/// That tells which readers have missed the message, and does not name its device. A collision can
/// only cause a needless gap. The row of such a message is:
/// ```
///   version u8 | appended at u64 | FF | erased at u64 | list of level hash u16
/// ```
package struct ErasedTopic: Equatable, Sendable, WireRecord {
    /// No message record begins with this byte.
    private static var marker: UInt8 { 0xFF }
    /// Bounds a row. Any filter matches the levels after these.
    private static var levelsMax: Int { 32 }

    private var levels: [UInt16]

    package init(_ topic: [UInt8]) { levels = Self.split(topic).map(Self.hash) }

    private static func split(_ topic: [UInt8]) -> [ArraySlice<UInt8>] {
        Array(
            topic.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
                .prefix(levelsMax))
    }

    private static func hash(_ level: ArraySlice<UInt8>) -> UInt16 {
        UInt16(truncatingIfNeeded: BucketHash.hash(Array(level)) >> 32)
    }

    /// An empty filter matches all topics.
    func mayMatch(_ filter: [UInt8]) -> Bool {
        guard !filter.isEmpty else { return true }
        let wanted = Self.split(filter)
        for (index, level) in wanted.enumerated() {
            if level.elementsEqual("#".utf8) { return true }
            guard index < levels.count,
                level.elementsEqual("+".utf8) || Self.hash(level) == levels[index]
            else { return false }
        }
        return wanted.count == levels.count
    }

    /// Writes what takes the place of the record in its row.
    package func encodeRow(erasedAt time: WallTime, into writer: inout ByteWriter) {
        Wire.write(into: &writer) { $0.put(Self.marker, time, self) }
    }

    /// Returns nil for the bytes of a message record.
    package static func decodeRow(_ bytes: UnsafeRawBufferPointer) -> (
        topic: Self, erasedAt: WallTime
    )? {
        guard bytes.first == marker else { return nil }
        var wire = Wire(reading: UnsafeRawBufferPointer(rebasing: bytes.dropFirst()))
        let time: WallTime = wire.read()
        return (wire.read(), time)
    }

    package static var blank: Self { Self([]) }

    package mutating func code(_ wire: inout Wire) {
        wire.list(&levels, .u16, atMost: Self.levelsMax)
    }
}
