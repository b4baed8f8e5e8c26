/// The system's wall clock without a clock read in every turn. It advances by the boot clock
/// between readings, and so shows a step of the system clock at most `refreshInterval` late.
///
/// Owned by one loop. Nothing expires by this clock: see `NodeClock`.
package struct CachedWallClock {
    /// Milliseconds.
    private static var refreshInterval: UInt64 { 50 }

    private var readAt: Instant
    private var reading: WallTime

    package init(now: Instant, wallTime: WallTime) {
        readAt = now
        reading = wallTime
    }

    package mutating func time(at now: Instant, _ readWallTime: () -> WallTime) -> WallTime {
        let passed = now.nanoseconds(since: readAt) / 1_000_000
        guard passed >= Self.refreshInterval else {
            return WallTime(milliseconds: reading.milliseconds &+ passed)
        }
        readAt = now
        reading = readWallTime()
        return reading
    }
}
