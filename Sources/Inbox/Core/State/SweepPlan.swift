/// Whether the paged entries of a queue may hide an expired message, and the progress of the sweep
/// that removes it. See `InboxMachine+ExpiryScans`. Equal on all replicas.
struct SweepPlan: Equatable {
    /// A sweep reads the whole queue. It is followed by a pause of a second, or of a millisecond
    /// for this many messages, which bounds the reads of one queue.
    private static var messagesPerMillisecond: UInt64 { 10 }
    private static var pauseMillisecondsMin: UInt64 { 1_000 }

    /// The range time from which a sweep can find something, or `UInt64.max`.
    private(set) var time = UInt64.max
    /// The sequence before which the running sweep ends, or 0.
    private(set) var end: UInt64 = 0

    var isRunning: Bool { end != 0 }
    var isEmpty: Bool { self == SweepPlan() }

    /// Takes note of a paged entry's expiry. Returns whether the plan has changed.
    @discardableResult
    mutating func expect(_ expiry: UInt64, amongMessages count: UInt32, now: UInt64) -> Bool {
        let earliest = max(expiry, now + Self.pause(count))
        guard earliest < time else { return false }
        time = earliest
        return true
    }

    /// Whether expired messages may be waiting for the running sweep, or for the end of a pause.
    func mayHideExpired(amongMessages count: UInt32, now: UInt64) -> Bool {
        isRunning || time <= now + Self.pause(count)
    }

    private static func pause(_ count: UInt32) -> UInt64 {
        max(UInt64(count) / messagesPerMillisecond, pauseMillisecondsMin)
    }

    mutating func start(until sequence: UInt64) { self = SweepPlan(end: sequence) }

    /// Call when the entries before `first` are in memory.
    mutating func advance(to first: UInt64) {
        if first >= end { end = 0 }
    }
}

extension SweepPlan {
    init(_ row: inout FieldReader) { self.init(time: row.u64(), end: row.u64()) }
}
