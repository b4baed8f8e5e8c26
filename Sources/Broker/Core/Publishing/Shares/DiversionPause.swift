import Base

/// Decides when the publishers of a `GroupDiversion` are paused, so that it can end.
///
/// A publisher's messages are assigned to members again only when the group's queue has none.
/// Without a pause, one burst beyond a `MemberWindow` would keep a busy publisher on the slower
/// path for ever. Owned by the diversion.
struct DiversionPause {
    /// A queue that keeps up delivers its messages within this time.
    private static var length: Duration { .milliseconds(100) }
    /// The time before the first pause. It doubles after each pause, up to `spacingMax`.
    private static var spacingMin: Duration { .seconds(1) }
    private static var spacingMax: Duration { .seconds(60) }

    private var spacing = Self.spacingMin
    private var earliest: Instant
    private var end = Instant.zero

    init(now: Instant) { earliest = now + Self.spacingMin }

    func isActive(at now: Instant) -> Bool { now < end }

    /// Call it when the queue has delivered a round of messages that began at `start`.
    mutating func recordRound(since start: Instant, now: Instant) {
        guard now >= earliest, now - start <= Self.length else { return }
        end = now + Self.length
        spacing = min(spacing * 2, Self.spacingMax)
        earliest = end + spacing
    }
}
