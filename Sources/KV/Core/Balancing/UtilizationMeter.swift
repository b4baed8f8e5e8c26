import Base

/// Measures the share of time that a loop spends working.
struct UtilizationMeter {
    /// The share between the last two calls of `update`, from 0 to 1,000.
    private(set) var thousandths = 0
    private var last: (busyNanoseconds: UInt64, time: Instant)?

    /// `busyNanoseconds` is the total length of the loop's turns so far.
    mutating func update(busyNanoseconds: UInt64, at now: Instant) {
        defer { last = (busyNanoseconds, now) }
        guard let last, last.time < now else { return }
        let busy = Double(busyNanoseconds &- last.busyNanoseconds)
        thousandths = Int(min(busy / Double(now.nanoseconds(since: last.time)), 1) * 1_000)
    }
}
