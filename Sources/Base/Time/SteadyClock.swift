/// A wall clock that advances smoothly even when the system clock is set.
///
/// Sessions, messages and wills last for a duration, but are stored with an absolute expiry time.
/// Setting the system clock by a day would expire all of them, or none. A loop therefore reads the
/// wall clock at startup and then advances by the boot clock. If the two diverge, this clock slews
/// towards the wall clock by one hundredth of the elapsed time. It thus follows drift, and no
/// duration is off by more than one hundredth. It never goes backwards.
///
/// Owned by one loop. The time is passed in as an argument.
package struct SteadyClock {
    /// The interval between slew adjustments, in microseconds.
    private static var slewInterval: UInt64 { 1_000_000 }
    private static var slewDivisor: UInt64 { 100 }

    /// The instant of the last adjustment, and this clock's time at that instant in microseconds
    /// since 1970.
    private var anchor: Instant
    private var anchorTime: UInt64

    package init(now: Instant, wallTime: WallTime) {
        anchor = now
        anchorTime = wallTime.milliseconds &* 1_000
    }

    /// Returns the time at `now`. Calls `readWallTime` at most once a second.
    package mutating func time(at now: Instant, _ readWallTime: () -> WallTime) -> WallTime {
        let passed = now.nanoseconds(since: anchor) / 1_000
        var time = anchorTime &+ passed
        if passed >= Self.slewInterval {
            let wanted = readWallTime().milliseconds &* 1_000
            let slew = passed / Self.slewDivisor
            time = wanted > time ? min(wanted, time &+ slew) : max(wanted, time &- slew)
            anchor = now
            anchorTime = time
        }
        return WallTime(milliseconds: time / 1_000)
    }
}
