import Base

/// Decides when each range is verified without being asked.
///
/// A range is due whenever the wall clock passes a multiple of the interval plus the range's own
/// offset. The ranges are thus spread over the interval, and nothing needs to be remembered across
/// restarts and leader changes. A range that has no leader at its time waits for the next interval.
package struct VerificationSchedule {
    /// Milliseconds; 0 disables the schedule.
    private let interval: UInt64
    /// The wall time of the last call of `takeDue`.
    private var checkedAt: WallTime?

    package init(interval: Duration = .zero) {
        self.interval = UInt64(max(interval.nanoseconds, 0) / 1_000_000)
    }

    var isEnabled: Bool { interval > 0 }

    /// Returns the ranges whose time has passed since the last call.
    package mutating func takeDue(among ranges: [RangeID], at time: WallTime) -> [RangeID] {
        defer { checkedAt = time }
        guard interval > 0, let checkedAt else { return [] }
        return ranges.filter { shifted(time, $0) / interval > shifted(checkedAt, $0) / interval }
    }

    /// The time until the first of `ranges` is due, or nil if none ever is.
    package func wait(for ranges: [RangeID], at time: WallTime) -> Duration? {
        guard interval > 0 else { return nil }
        let waits = ranges.map { interval - shifted(time, $0) % interval }
        return waits.min().map { .milliseconds(Int64($0)) }
    }

    private func shifted(_ time: WallTime, _ range: RangeID) -> UInt64 {
        var mixer = SeededRandom(seed: range.number &* 8 &+ UInt64(range.store.rawValue))
        return time.milliseconds &+ mixer.next() % interval
    }
}
