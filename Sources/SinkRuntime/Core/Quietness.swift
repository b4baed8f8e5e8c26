import Base

/// Decides whether a sink is *quiet* on this node: idle for `SinkLimits.quietTime`. A quiet sink is
/// checked only every `SinkLimits.quietInterval`, so whatever may concern it counts as activity.
package struct Quietness: Sendable {
    private var activeAt: Instant
    package private(set) var isQuiet = false

    package init(now: Instant) { activeAt = now }

    /// Returns whether the sink was quiet.
    @discardableResult
    package mutating func recordActivity(now: Instant) -> Bool {
        activeAt = max(activeAt, now)
        return exchange(&isQuiet, with: false)
    }

    /// Activity during the review outweighs its finding, which may be older.
    package mutating func recordReview(isIdle: Bool, now: Instant) {
        if !isIdle { recordActivity(now: now) }
        isQuiet = now >= activeAt + SinkLimits.quietTime
    }
}
