import Base
import KV
import MQTT
import Policy

/// The publishes that wait for the route lease; see `RouteLease`.
extension PublishRouter {
    var leaseExpiresAt: Instant { routeLease.expiresAt }
    var isLeaseSuspended: Bool { routeLease.isSuspended }
    var isLeaseReviewDue: Bool { routeLease.isReviewDue }

    var awaitsRepair: Bool { RepairGate.isClosed(client.map, host.nodeRegistry) }

    /// The review takes place at the end of the mail.
    func requestLeaseReview() { routeLease.requestReview() }

    func clearRouteCache() { routing.clearCache() }

    /// Takes the update of a range of routes.
    func recordLease(_ update: LeaseUpdate) {
        routeLease.record(update)
        // A renewal can wait for the end of the mail, where one review covers all ranges.
        guard update.until == .zero else { return }
        clearRouteCache()
        reviewRouteLeases()
    }

    /// Recomputes how long the routes are valid. A node that lacks a replica of some `dist` range
    /// needs no lease. It queries the leaders until it again has a leased replica of every `dist`
    /// range, and caches their responses under cache leases.
    func reviewRouteLeases() {
        if routeLease.isOutdated(client) {
            _ = routeLease.reviewRepair(client.map, host)
        }
        let queriesLeaders = routeLease.review(
            client, node: services.address.node, readTime: services.clock.readTime)
        routing.setQueriesLeaders(queriesLeaders, client)
        if services.draining.lacksRoutes, services.now < routeLease.expiresAt {
            setLacksRoutes(false)
        }
        reviewCacheLeases()
        releaseLeased()
    }

    /// Called when the node registry has changed.
    func reviewRepair() {
        guard routeLease.reviewRepair(client.map, host) else { return }
        if host.isClustered { reviewRouteLeases() } else { releaseLeased() }
    }

    private func releaseLeased() {
        for publish in routeLease.takeReleased(at: services.clock.readTime) {
            var message = publish.message()
            findRoutes(of: publish, &message)
        }
    }

    /// Whether a message must wait for the route lease. Returns false for QoS 0, which is delivered
    /// to the known subscribers, and if only a cache lease has expired.
    func lacksLease(_ message: inout Message) -> Bool {
        if services.clock.readTime < routeLease.expiresAt {
            reviewCacheLeases()
            return false
        }
        if message.qos == .atMostOnce {
            services.metrics[.publishesStale] &+= 1
            return false
        }
        return !routeLease.covers(message, at: services.clock.readTime)
    }

    /// Rejects the publishes that have waited for `unleasedTimeMax`. Their messages were not
    /// delivered to anyone.
    func refuseUnleased() {
        let late = routeLease.takeTimedOut(now: services.now)
        for publish in late { giveUp(publish) }
        routeLease.armTimer(&services.timers)
        // The clients gain from moving only if this node is the one that is behind.
        if !late.isEmpty, host.clusterView.lagging == [services.address.node],
            services.draining.service == .serving
        {
            setLacksRoutes(true)
        }
    }

    private func setLacksRoutes(_ lacks: Bool) {
        services.draining.lacksRoutes = lacks
        services.updateDrainState()
    }
}
