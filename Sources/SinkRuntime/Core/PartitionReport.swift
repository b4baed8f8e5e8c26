import Base

/// What the owner of a partition tells other nodes about it.
///
/// ```
///   state u8 | revision u64 | last error at u64 | last confirmed at u64 | 7 counts, u64 each
///   | last error s16 | 1 u8, only if the owner is cut off
/// ```
package struct PartitionReport: Equatable, Sendable, WireRecord {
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
    /// Whether the owner cannot connect to the other system.
    var isCutOff = false

    package init() {}

    package var isFailing: Bool { state == .retrying || state == .blocked }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        var (stateNumber, numbers) = (state.rawValue, counts.numbers)
        wire.field(&stateNumber)
        state = State(rawValue: stateNumber) ?? .unknown
        wire.field(&revision)
        wire.field(&lastErrorAt)
        wire.field(&lastConfirmedAt)
        for index in numbers.indices { wire.field(&numbers[index]) }
        counts = SinkCounts(numbers: numbers)
        wire.lenientText(&lastError)
        var mark: UInt8? = isCutOff ? 1 : nil
        wire.trailing(&mark)
        isCutOff = mark == 1
    }

    package init(_ encoded: [UInt8]) throws(ByteShortage) { try self.init(encoded.span.bytes) }
}
