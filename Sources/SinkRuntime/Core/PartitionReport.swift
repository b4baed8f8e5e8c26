import Base

/// What the owner of a partition tells other nodes about it.
///
/// ```
///   state u8 | revision u64 | last error at u64 | last confirmed at u64 | 7 counts, u64 each
///   | last error s16 | 1 u8, only if the owner is cut off
/// ```
package struct PartitionReport: Equatable, Sendable {
    /// Ordered from good to bad. The raw values are exchanged.
    package enum State: UInt8, Sendable {
        case running, paused, starting, retrying, blocked
        /// The queue's range or its owner did not respond.
        case unknown
        case deleting
    }

    package var state = State.starting
    /// The revision of the record that is in force, including the routes of its filters.
    package var revision: UInt64 = 0
    /// It stays after a recovery. Empty if there was none.
    package var lastError = ""
    package var lastErrorAt = WallTime.zero
    package var lastConfirmedAt = WallTime.zero
    /// Since the owner's process started.
    package var counts = SinkCounts()
    /// Whether the owner cannot connect to the other system. From `ClusterVersion.budgets` on.
    var isCutOff = false

    package init() {}

    package var isFailing: Bool { state == .retrying || state == .blocked }

    package var encoded: [UInt8] {
        var writer = ByteWriter(capacity: 128)
        writer.append(state.rawValue)
        let head = [revision, lastErrorAt.milliseconds, lastConfirmedAt.milliseconds]
        for number in head + counts.numbers.map(UInt64.init(clamping:)) {
            writer.append(bigEndian: number)
        }
        writer.append(lengthPrefixed16: Array(lastError.utf8.prefix(0xFFFF)))
        if isCutOff { writer.append(1) }
        return writer.array
    }

    package init(_ encoded: [UInt8]) throws(ByteShortage) {
        let bytes = encoded.span.bytes
        var reader = ByteReader(bytes)
        state = State(rawValue: try reader.readUInt8(bytes)) ?? .unknown
        revision = try reader.readUInt64(bytes)
        lastErrorAt = WallTime(milliseconds: try reader.readUInt64(bytes))
        lastConfirmedAt = WallTime(milliseconds: try reader.readUInt64(bytes))
        var numbers = counts.numbers
        for index in numbers.indices {
            numbers[index] = Int(clamping: try reader.readUInt64(bytes))
        }
        counts = SinkCounts(numbers: numbers)
        lastError = bytes.string(try reader.takeLengthPrefixed16(bytes))
        isCutOff = (try? reader.readUInt8(bytes)) == 1
    }
}
