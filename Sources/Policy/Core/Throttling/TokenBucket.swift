import Base

/// The refill rate and burst size of a token bucket.
@usableFromInline
package struct TokenRate: Equatable, Sendable {
    /// Tokens per second. 0 means unlimited.
    @usableFromInline package var perSecond: Int
    /// The bucket's capacity. At least 1.
    @usableFromInline package var burst: Int

    /// `burst` defaults to one second's worth of tokens.
    @inlinable
    package init(perSecond: Int, burst: Int? = nil) {
        self.perSecond = max(0, perSecond)
        self.burst = max(1, burst ?? perSecond)
    }

    package static let unlimited = TokenRate(perSecond: 0)

    @inlinable
    package var isUnlimited: Bool { perSecond == 0 }

    /// Returns the time in which `count` tokens accrue, in nanoseconds. Saturates on overflow.
    @inlinable
    package func nanoseconds(for count: Int) -> UInt64 {
        let product = UInt64(max(0, count)).multipliedFullWidth(by: 1_000_000_000)
        let divisor = UInt64(max(1, perSecond))
        if product.high >= divisor { return .max }
        return divisor.dividingFullWidth(product).quotient
    }
}

/// A token bucket in eight bytes. It stores only the instant at which it will be full again.
///
/// ```
///   fullAt - now = time to refill the missing tokens
///   a request fails if it would make missing > burst
/// ```
/// The rate is passed with each call, so a changed setting applies immediately and millions of
/// buckets can share one rate. Storing a level and a timestamp instead would take 16 bytes and
/// would need rebasing when the rate changes.
@usableFromInline
package struct TokenBucket: Sendable {
    /// The instant at which the bucket is full, in nanoseconds. In the past if it is already full.
    @usableFromInline var fullAt: UInt64

    /// Creates a full bucket.
    @inlinable
    package init() { fullAt = 0 }

    /// True if no token was ever taken.
    package var isUntouched: Bool { fullAt == 0 }

    /// Takes tokens if enough are available. A request larger than the burst succeeds only on a
    /// full bucket, which then takes longer to refill. Otherwise a large packet could never pass.
    @inlinable
    package mutating func take(_ count: Int, _ rate: TokenRate, now: Instant) -> Bool {
        if rate.isUnlimited { return true }
        let start = max(fullAt, now.nanoseconds)
        let missing = start &- now.nanoseconds
        let cost = rate.nanoseconds(for: count)
        let allowance = rate.nanoseconds(for: rate.burst)
        guard missing == 0 || missing.saturatingSum(cost) <= allowance else { return false }
        fullAt = start.saturatingSum(cost)
        return true
    }

    /// Takes tokens even if too few are available. Used for work that has already happened, such as
    /// bytes read.
    @inlinable
    package mutating func force(_ count: Int, _ rate: TokenRate, now: Instant) {
        if rate.isUnlimited { return }
        fullAt = max(fullAt, now.nanoseconds).saturatingSum(rate.nanoseconds(for: count))
    }

    /// Returns the delay until `count` tokens are available, or zero if they are available now.
    @inlinable
    package func delay(for count: Int, _ rate: TokenRate, now: Instant) -> Duration {
        if rate.isUnlimited || fullAt <= now.nanoseconds { return .zero }
        let missing = fullAt &- now.nanoseconds
        let needed = missing.saturatingSum(rate.nanoseconds(for: min(count, rate.burst)))
        let allowance = rate.nanoseconds(for: rate.burst)
        return needed <= allowance ? .zero : .nanoseconds(Int64(clamping: needed &- allowance))
    }

    /// True if the bucket is full, in which case it can be discarded without losing state.
    @inlinable
    package func isFull(now: Instant) -> Bool { fullAt <= now.nanoseconds }
}

extension UInt64 {
    @inlinable
    func saturatingSum(_ other: UInt64) -> UInt64 {
        let (sum, overflow) = addingReportingOverflow(other)
        return overflow ? .max : sum
    }
}
