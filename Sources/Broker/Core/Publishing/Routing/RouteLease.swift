import Base
import Dist
import KV

/// Tracks until when this worker's routes are known to be complete, and holds the QoS 1 and 2
/// publishes that arrive after that.
///
/// A partitioned node does not learn of new subscriptions, and its `dist` replicas lose their
/// leases. A publish routed then could miss a subscriber that has already received its SUBACK.
/// While only some leases are missing, only the topics whose routes are in those ranges wait.
///
/// Owned by one worker. `PublishLines` bounds the bytes of the waiting publishes.
struct RouteLease {
    /// On a node that belongs to no cluster, the lease never expires.
    var expiresAt: Instant { isSuspended ? .zero : validUntil }
    private var validUntil: Instant
    /// Whether the `RepairGate` is closed. No route counts as complete then.
    private(set) var isSuspended = false
    /// From this time on, a publish must not use the route cache without a check. It is
    /// `expiresAt`, or the end of the cache leases if that is earlier.
    private(set) var checkAt: Instant
    /// Whether `review` has work to do.
    private(set) var isReviewDue = false
    private let isClustered: Bool
    /// The `dist` ranges, or nil unless they and the inbox ranges cover all keys.
    private(set) var ranges: [RangeDescriptor]?
    /// `RangeClient.mapChanges` when `ranges` was computed.
    private var mapChanges = UInt64.max
    /// Whether every inbox range is known. Outboxes can publish before the node is ready.
    private var knowsInboxes = false
    private var rangeLeases: [RangeID: Instant] = [:]
    /// The latest time until which all keys have been leased. It stays valid when a range is split,
    /// because the first leader of the upper half assumes that every replica holds a lease.
    private var leasedUntil = Instant.zero
    /// `rangeLeases` as of the last review. They belong to the boundaries in `ranges`.
    private var reviewedLeases: [RangeID: Instant] = [:]
    /// Whether the last review may have ended the wait of some topics.
    private var hasNewLease = false
    /// Oldest first.
    private var waiting: [(since: Instant, publish: WaitingPublish)] = []

    init(isClustered: Bool) {
        self.isClustered = isClustered
        validUntil = isClustered ? .zero : .distantFuture
        checkAt = validUntil
    }

    mutating func record(_ update: LeaseUpdate) {
        rangeLeases[update.range] = update.until
        if update.until == .zero { leasedUntil = .zero }
        isReviewDue = true
    }

    /// Called when the range map or a cache lease may have changed.
    mutating func requestReview() { isReviewDue = isReviewDue || isClustered }

    /// Recomputes `expiresAt`, and returns whether routes must come from the range leaders. The
    /// caller then calls `limitCache`.
    ///
    /// A node without a replica of some `dist` range queries the leaders and needs no lease. It
    /// keeps doing so until it has a replica of every range, each with a lease.
    mutating func review(_ client: RangeClient, node: NodeID, readTime: Instant) -> Bool {
        isReviewDue = false
        hasNewLease = mapChanges != client.mapChanges
        if hasNewLease {
            mapChanges = client.mapChanges
            // A node that has just joined learns of the ranges one by one.
            if !knowsInboxes { knowsInboxes = client.map.tiling(.inbox, .all) != nil }
            ranges = knowsInboxes ? client.map.tiling(.dist, .all) : nil
        }
        var until = ranges == nil ? Instant.zero : .distantFuture
        for range in ranges ?? [] {
            let lease = rangeLeases[range.id] ?? .zero
            let before = reviewedLeases.updateValue(lease, forKey: range.id) ?? .zero
            if before <= readTime, readTime < lease { hasNewLease = true }
            until = min(until, lease)
        }
        let queriesLeaders =
            client.map[.dist].contains { !$0.hasReplica(on: node) }
            || client.queriesLeadersForRoutes && until <= readTime
        leasedUntil = queriesLeaders ? .zero : max(leasedUntil, until)
        validUntil = ranges == nil ? .zero : queriesLeaders ? .distantFuture : leasedUntil
        return queriesLeaders
    }

    /// Whether the range map has changed since the last `review`.
    func isOutdated(_ client: RangeClient) -> Bool { mapChanges != client.mapChanges }

    /// Returns whether `isSuspended` has changed. In a cluster, `review` must then follow.
    mutating func reviewRepair(_ map: RangeMap, _ host: RangeHost) -> Bool {
        guard isSuspended != RepairGate.isClosed(map, host.nodeRegistry) else { return false }
        isSuspended.toggle()
        // Every waiting publish is looked at again.
        mapChanges = .max
        checkAt = expiresAt
        return true
    }

    /// Records when the cache leases end, or `distantFuture` if the cache does not depend on any.
    mutating func limitCache(until: Instant) { checkAt = min(expiresAt, until) }

    /// Whether every range that may hold routes for the message's topic is leased at `readTime`.
    func covers(_ message: borrowing Message, at readTime: Instant) -> Bool {
        guard let ranges, !isSuspended else { return false }
        let tenant = [UInt8](message.tenantName)
        let key = DistKeys.exactKey(tenant: tenant, topic: [UInt8](message.topicName))
        let wildcards = DistKeys.wildcardBounds(tenant: tenant)
        return ranges.allSatisfy {
            !$0.bounds.contains(key) && !$0.bounds.overlaps(wildcards)
                || readTime < reviewedLeases[$0.id] ?? .zero
        }
    }

    // MARK: Waiting publishes

    mutating func hold(_ publish: WaitingPublish, _ timers: inout TimerWheel, now: Instant) {
        waiting.append((now, publish))
        if waiting.count == 1 { armTimer(&timers) }
    }

    /// Returns the waiting publishes whose routes are leased at `readTime`. Follows each `review`.
    mutating func takeReleased(at readTime: Instant) -> [WaitingPublish] {
        guard readTime < expiresAt || hasNewLease, !waiting.isEmpty else { return [] }
        var released: [WaitingPublish] = []
        waiting = waiting.filter { _, publish in
            let message = Message(record: publish.record.bytes, tenant: publish.tenant)
            if readTime >= expiresAt, !covers(message, at: readTime) { return true }
            released.append(publish)
            return false
        }
        return released
    }

    /// Returns the publishes that have waited for `WorkerLimits.unleasedTimeMax`.
    mutating func takeTimedOut(now: Instant) -> [WaitingPublish] {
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
