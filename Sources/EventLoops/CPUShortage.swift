import Base

/// Decides whether a loop is short of CPU time.
///
/// ```
///   measure | measure | measure: 80 % or more | shortage ............ | measure | ...
/// ```
/// The loop pauses during a shortage, which lowers its CPU use. A measurement taken then would not
/// show whether the pauses are still needed. A shortage therefore lasts for a fixed time, and CPU
/// use is measured only between shortages.
///
/// Owned by one loop's `Gathering`. All durations are in nanoseconds.
struct CPUShortage {
    private static var measuringTime: UInt64 { 20_000_000 }
    private static var shortageTime: UInt64 { 250_000_000 }
    /// The share of one CPU at which a shortage begins.
    private static var busyPercentMin: UInt64 { 80 }

    /// The start of the current measurement, or nil if none is running.
    private var start: (time: Instant, cpuTime: UInt64)?
    private var shortageEnd = Instant.zero

    /// Returns whether there is a shortage. `cpuTime` costs a system call, so it is called only
    /// when a measurement starts or ends.
    mutating func update(now: Instant, cpuTime: () -> UInt64) -> Bool {
        if now < shortageEnd { return true }
        guard let start else {
            start = (now, cpuTime())
            return false
        }
        let passed = now.nanoseconds(since: start.time)
        guard passed >= Self.measuringTime else { return false }
        let total = cpuTime()
        guard total &- start.cpuTime >= passed / 100 * Self.busyPercentMin else {
            self.start = (now, total)
            return false
        }
        self.start = nil
        shortageEnd = Instant(nanoseconds: now.nanoseconds + Self.shortageTime)
        return true
    }
}
