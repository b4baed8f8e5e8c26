import Base
import KV
import MQTT
import Policy

/// Publishes that wait because this node may no longer say who receives them.
///
/// A node that is cut off does not hear of new subscriptions. Its replicas of `dist` then lose
/// their leases, and a publish might miss somebody who was told that the subscription holds.
struct UnleasedPublishes {
    var waiting: [(since: Instant, publish: ParkedPublish)] = []
    /// Until when each range's patches hold here.
    var leases: [RangeID: Instant] = [:]
    /// Every range of sessions has been heard of. Outboxes publish before the node is ready.
    var knowsInboxes = false
}

extension Worker {
    /// Every range that is homed here has a leader, and this node knows all routes.
    package var isReady: Bool {
        host.isReady && now < routesHoldUntil
            && StoreKind.allCases.allSatisfy { client.map.tiling($0, .all) != nil }
    }

    /// What is missing for that first, in words for the log.
    package var obstacle: String? {
        leaderless.first.map { "a leader of \($0)" } ?? obstacles.first
    }

    /// What is missing beside leaders of ranges, in words for people.
    package var obstacles: [String] {
        var obstacles: [String] = []
        if isRecovering { obstacles.append("range recovery to finish") }
        if !host.isKnown { obstacles.append("the cluster to register this node") }
        if now >= routesHoldUntil { obstacles.append("a lease on the routes") }
        return obstacles
    }

    /// News of one range's lease.
    func receiveRouteLease(_ body: RawSpan) {
        guard let update = try? LeaseUpdate(body) else { return }
        if update.range == .system, update.until != .zero {
            messageClock.hear(update.time, since: update.askedAt, at: now, wallTime)
        }
        guard update.range.store == .dist else { return }
        if update.until == .zero { routes.forgetEverything() }
        unleased.leases[update.range] = update.until
        reviewRouteLeases()
    }

    /// A node that lacks a range of routes needs no lease: it asks the leaders for every publish,
    /// until it has all of them again, each with its lease.
    func reviewRouteLeases() {
        // A node that has just joined gets its ranges one by one.
        if !unleased.knowsInboxes { unleased.knowsInboxes = client.map.tiling(.inbox, .all) != nil }
        let isWhole = unleased.knowsInboxes && client.map.tiling(.dist, .all) != nil
        var until = isWhole ? Instant.distantFuture : .zero
        for range in client.map[.dist] { until = min(until, unleased.leases[range.id] ?? .zero) }
        let asksLeaders =
            client.map[.dist].contains { !$0.hasReplica(on: address.node) }
            || client.asksLeadersForRoutes && until <= readTime
        if asksLeaders != client.asksLeadersForRoutes {
            client.asksLeadersForRoutes = asksLeaders
            routes.heedsPatches = !asksLeaders
            routes.forgetEverything()
        }
        routesHoldUntil = asksLeaders && isWhole ? .distantFuture : until
        if readTime < routesHoldUntil, !unleased.waiting.isEmpty { routeUnleased() }
    }

    private func routeUnleased() {
        let waiting = unleased.waiting
        unleased.waiting = []
        for (_, parked) in waiting {
            parkedBytes -= parked.record.count
            var message = Message(
                record: parked.record.bytes, tenant: parked.tenant, block: parked.record)
            route(&message, parked.origin)
            parked.record.release()
        }
    }

    /// True if the message was kept or refused. QoS 0 goes to those who are known.
    func waitsForLease(_ message: inout Message, _ origin: PublishOrigin) -> Bool {
        if message.qos == .atMostOnce {
            metrics.publishesStale &+= 1
            return false
        }
        let record = message.record()
        guard parkedBytes + record.count <= WorkerLimits.parkedBytesMax else {
            refuseUnrouted(message, origin, .resourceExhausted)
            return true
        }
        record.retain()
        parkedBytes += record.count
        metrics.parked &+= 1
        if unleased.waiting.isEmpty { armLeaseTimer(since: now) }
        unleased.waiting.append(
            (now, ParkedPublish(record: record, origin: origin, tenant: message.tenant)))
        return true
    }

    private func armLeaseTimer(since: Instant) {
        _ = timers.schedule(
            at: since + WorkerLimits.unleasedTimeMax, token: 0, kind: TimerKind.routeLease.rawValue)
    }

    /// Those that have waited long enough are told that nothing was done with their messages.
    func refuseUnleased() {
        let late = unleased.waiting.prefix { $0.since + WorkerLimits.unleasedTimeMax <= now }
        unleased.waiting.removeFirst(late.count)
        for (_, parked) in late {
            parkedBytes -= parked.record.count
            let message = Message(
                record: parked.record.bytes, tenant: parked.tenant, block: parked.record)
            refuseUnrouted(message, parked.origin, .storeError)
            parked.record.release()
        }
        if let next = unleased.waiting.first { armLeaseTimer(since: next.since) }
    }
}
