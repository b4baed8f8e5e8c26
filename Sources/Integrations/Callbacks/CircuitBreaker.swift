import Base

/// Stops the requests to a server that is down, so that clients are refused at once.
///
/// ```
///  closed ── failuresMax failures in a row ──> open ── openTime ──> one trial request
///     ^                                         ^────── failure ──────┤
///     └─────────────────────── success ───────────────────────────────┘
/// ```
package struct CircuitBreaker: Sendable {
    package static let failuresMax = 5
    package static let openTime = Duration.seconds(2)

    private var failures = 0
    /// The earliest time of the next trial, or nil while the circuit is closed.
    private var nextTrial: Instant?

    package init() {}

    package var isOpen: Bool { nextTrial != nil }

    /// Returns whether a request may be sent. `timeout` is the longest that it can take.
    package mutating func admit(now: Instant, timeout: Duration) -> Bool {
        guard let due = nextTrial else { return true }
        guard now >= due else { return false }
        nextTrial = now + timeout + Self.openTime
        return true
    }

    package mutating func recordSuccess() { self = CircuitBreaker() }

    package mutating func recordFailure(now: Instant) {
        failures = min(failures + 1, Self.failuresMax)
        if failures == Self.failuresMax { nextTrial = now + Self.openTime }
    }
}
