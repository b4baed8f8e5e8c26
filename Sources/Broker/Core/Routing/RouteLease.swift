import Base
import KV

/// Tracks until when this worker's routes are known to be complete, and holds the QoS 1 and 2
/// publishes that arrive after that.
///
/// A partitioned node does not learn of new subscriptions, and its `dist` replicas lose their
/// leases. A publish routed then could miss a subscriber that has already received its SUBACK.
///
/// Owned by one worker. `ParkedPublishes` bounds the bytes of the waiting publishes.
struct RouteLease {
    /// On a node that belongs to no cluster, the lease never expires.
    private(set) var expiresAt: Instant
    /// Whether every inbox range is known. Outboxes can publish before the node is ready.
    private(set) var knowsInboxes = false
    private var rangeLeases: [RangeID: Instant] = [:]
    /// Oldest first.
    private var waiting: [(since: Instant, publish: ParkedPublish)] = []

    init(isClustered: Bool) { expiresAt = isClustered ? .zero : .distantFuture }

    mutating func record(_ update: LeaseUpdate) { rangeLeases[update.range] = update.until }

    /// Recomputes `expiresAt`, and returns whether every publish must query the range leaders.
    ///
    /// A node without a replica of some `dist` range queries the leaders and needs no lease. It
    /// keeps doing so until it has a replica of every range, each with a lease.
    mutating func review(_ client: RangeClient, node: NodeID, readTime: Instant) -> Bool {
        // A node that has just joined learns of the ranges one by one.
        if !knowsInboxes { knowsInboxes = client.map.tiling(.inbox, .all) != nil }
        let isWhole = knowsInboxes && client.map.tiling(.dist, .all) != nil
        var until = isWhole ? Instant.distantFuture : .zero
        for range in client.map[.dist] { until = min(until, rangeLeases[range.id] ?? .zero) }
        let queriesLeaders =
            client.map[.dist].contains { !$0.hasReplica(on: node) }
            || client.queriesLeadersForRoutes && until <= readTime
        expiresAt = queriesLeaders && isWhole ? .distantFuture : until
        return queriesLeaders
    }

    // MARK: Waiting publishes

    mutating func hold(_ publish: ParkedPublish, _ timers: inout TimerWheel, now: Instant) {
        waiting.append((now, publish))
        if waiting.count == 1 { armTimer(&timers) }
    }

    /// Returns all waiting publishes if the lease is valid at `readTime`.
    mutating func takeReleased(at readTime: Instant) -> [ParkedPublish] {
        guard readTime < expiresAt, !waiting.isEmpty else { return [] }
        defer { waiting = [] }
        return waiting.map(\.publish)
    }

    /// Returns the publishes that have waited for `WorkerLimits.unleasedTimeMax`.
    mutating func takeTimedOut(now: Instant) -> [ParkedPublish] {
        let late = waiting.prefix { $0.since + WorkerLimits.unleasedTimeMax <= now }
        waiting.removeFirst(late.count)
        return late.map(\.publish)
    }

    /// Sets the timeout of the oldest waiting publish, if there is one.
    func armTimer(_ timers: inout TimerWheel) {
        guard let oldest = waiting.first else { return }
        _ = timers.schedule(
            at: oldest.since + WorkerLimits.unleasedTimeMax, token: 0,
            kind: TimerKind.routeLease.rawValue)
    }
}
