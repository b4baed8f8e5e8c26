import Base

/// Keeps `messageDropped` events on MQTT topics from causing each other without end.
///
/// The drop of an event is not reported if its topic is known. Stored queues report some drops
/// without a topic, so an event for a subscriber with a full queue could cause the next event. Such
/// drops are published only each time their total for the client has doubled. An event adds at most
/// a bounded number of drops to each total, so the chain ends.
///
/// Not thread-safe. Bounded by `totalsMax` plus one total per tenant and reason.
package struct DropFeedbackGuard: Sendable {
    static let totalsMax = 10_000
    /// A total is forgotten after this time without a drop.
    package static let quietTime = Duration.seconds(60)

    private struct Total {
        var published = 0
        var withheld = 0
        var lastDrop: Instant
    }

    private var totals: [DropAggregator.Key: Total] = [:]

    package init() {}

    /// Returns the event to publish, with the drops withheld so far, or nil to withhold this one.
    package mutating func admit(_ event: PlatformEvent, now: Instant) -> PlatformEvent? {
        guard let drop = event.drop, drop.mayFollowEvent else { return event }
        let hasRoom = totals.count < Self.totalsMax || totals[.init(event, drop)] != nil
        var event = hasRoom ? event : event.withoutClient
        let key = DropAggregator.Key(event, drop)
        var total = totals[key] ?? Total(lastDrop: now)
        defer { totals[key] = total }
        total.lastDrop = now
        total.withheld += drop.count
        guard total.withheld >= total.published else { return nil }
        event.drop?.count = total.withheld
        total.published += total.withheld
        total.withheld = 0
        return event
    }

    package mutating func forgetQuietClients(now: Instant) {
        guard !totals.isEmpty else { return }
        totals = totals.filter { now < $0.value.lastDrop + Self.quietTime }
    }
}
