import Base
import Glibc

/// The clock of timeouts and pauses. Unlike the clock of the loops, it stands still while the host
/// is suspended, as libcurl's does. Never compare its instants with those of a loop.
enum MonotonicClock {
    private static let nanosecondsPerSecond: UInt64 = 1_000_000_000

    static var now: Instant {
        var time = timespec()
        clock_gettime(CLOCK_MONOTONIC, &time)
        let seconds = UInt64(time.tv_sec)
        return Instant(nanoseconds: seconds * nanosecondsPerSecond + UInt64(time.tv_nsec))
    }

    /// An instant of this clock, in the form that the C library takes.
    static func systemTime(_ instant: Instant) -> timespec {
        let parts = instant.nanoseconds.quotientAndRemainder(dividingBy: nanosecondsPerSecond)
        return timespec(tv_sec: Int(parts.quotient), tv_nsec: Int(parts.remainder))
    }
}
