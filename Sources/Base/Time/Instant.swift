/// A point in time on this host's boot clock, in nanoseconds.
///
/// The boot clock never jumps and includes time spent suspended. Instants from different hosts or
/// different boots are not comparable, so nodes send each other remaining durations instead.
@usableFromInline
package struct Instant: Comparable, Hashable, Sendable, CustomStringConvertible {
    /// Nanoseconds since boot.
    @usableFromInline
    package var nanoseconds: UInt64

    @inlinable
    package init(nanoseconds: UInt64) { self.nanoseconds = nanoseconds }

    @inlinable
    package static var zero: Instant { Instant(nanoseconds: 0) }
    /// Later than any instant that a clock can return. It stands for "never".
    @inlinable
    package static var distantFuture: Instant { Instant(nanoseconds: .max) }

    @inlinable
    package static func < (left: Instant, right: Instant) -> Bool {
        left.nanoseconds < right.nanoseconds
    }

    /// Saturates at `distantFuture` and at zero.
    @inlinable
    package static func + (instant: Instant, span: Duration) -> Instant {
        let step = span.nanoseconds
        if step < 0 {
            let back = step.magnitude
            return Instant(
                nanoseconds: back > instant.nanoseconds ? 0 : instant.nanoseconds - back)
        }
        let (sum, overflow) = instant.nanoseconds.addingReportingOverflow(UInt64(step))
        return Instant(nanoseconds: overflow ? .max : sum)
    }

    /// The duration from `right` to `left`, or zero if `right` is later.
    @inlinable
    package static func - (left: Instant, right: Instant) -> Duration {
        left <= right
            ? .zero : .nanoseconds(Int64(clamping: left.nanoseconds - right.nanoseconds))
    }

    /// Like `-`, but returns nanoseconds. `Duration` counts attoseconds in 128 bits, and that
    /// arithmetic costs more than all other time handling in a turn.
    @inlinable
    package func nanoseconds(since earlier: Instant) -> UInt64 {
        nanoseconds > earlier.nanoseconds ? nanoseconds &- earlier.nanoseconds : 0
    }

    @usableFromInline
    package var description: String { "\(nanoseconds / 1_000_000) ms" }
}

extension Duration {
    /// The whole span in nanoseconds, clamped to 64 bits (292 years).
    @inlinable
    package var nanoseconds: Int64 {
        // A billion is 2^9 * 1,953,125. Up to 2.6 hours, the shifted value fits into 64 bits, which
        // avoids the 128-bit division of `components`.
        if let shifted = UInt64(exactly: attoseconds >> 9) {
            return Int64(truncatingIfNeeded: shifted / 1_953_125)
        }
        return longNanoseconds
    }

    @usableFromInline
    var longNanoseconds: Int64 {
        let (seconds, attoseconds) = components
        let (product, overflow) = seconds.multipliedReportingOverflow(by: 1_000_000_000)
        if overflow { return seconds < 0 ? .min : .max }
        let (sum, carried) = product.addingReportingOverflow(attoseconds / 1_000_000_000)
        return carried ? (seconds < 0 ? .min : .max) : sum
    }
}

/// A wall-clock time in milliseconds since 1970. It is a plain value, obtained by code that is
/// allowed to read the clock.
///
/// It is carried in commands (as a range's time) and in message records. Core code never reads a
/// clock.
@usableFromInline
package struct WallTime: Comparable, Hashable, Sendable {
    @usableFromInline
    package var milliseconds: UInt64

    @inlinable
    package init(milliseconds: UInt64) { self.milliseconds = milliseconds }

    @inlinable
    package static var zero: WallTime { WallTime(milliseconds: 0) }
    @inlinable
    package static var distantFuture: WallTime { WallTime(milliseconds: .max) }

    @inlinable
    package static func < (left: WallTime, right: WallTime) -> Bool {
        left.milliseconds < right.milliseconds
    }

    /// Saturates at `distantFuture`.
    @inlinable
    package func advanced(bySeconds seconds: UInt64) -> WallTime {
        let (product, overflow) = seconds.multipliedReportingOverflow(by: 1000)
        let (sum, carried) = milliseconds.addingReportingOverflow(product)
        return WallTime(milliseconds: overflow || carried ? .max : sum)
    }

    /// Stops at zero. Times and shifts beyond 2^62 ms give no meaningful result, and do not trap.
    @inlinable
    package func shifted(byMilliseconds shift: Int64) -> WallTime {
        WallTime(milliseconds: UInt64(max(0, Int64(truncatingIfNeeded: milliseconds) &+ shift)))
    }

    /// The milliseconds by which this time is later than `other`. Negative if it is earlier.
    @inlinable
    package func lead(over other: WallTime) -> Int64 {
        Int64(min(milliseconds, 1 << 60)) - Int64(min(other.milliseconds, 1 << 60))
    }
}
