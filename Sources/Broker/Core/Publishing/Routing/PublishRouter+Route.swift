import Base
import Dist
import Inbox
import KV
import MQTT
import Policy

/// Finds the route plan for a message's topic. The plan comes from the cache, from direct calls to
/// the state machines if all route ranges have their home on this worker, or from one query to each
/// range that may hold matching routes.
extension PublishRouter {
    /// Routes a message whose publisher has no line.
    func route(_ message: inout Message, _ origin: PublishOrigin) {
        guard services.clock.readTime < routeLease.checkAt else {
            return route(&message, origin, after: searchRoutes(&message))
        }
        route(&message, origin, by: routing.lookup(message))
    }

    /// Routes a packet and caches its plan in `run` for the matching packets that follow.
    func routeRun(_ message: inout Message, _ origin: PublishOrigin) {
        if services.clock.readTime >= routeLease.checkAt { return route(&message, origin) }
        let known = routing.lookup(message)
        if case .hit(let plan) = known { run.remember(plan, at: routing.changes) }
        route(&message, origin, by: known)
    }

    private func route(_ message: inout Message, _ origin: PublishOrigin, by known: RouteLookup) {
        if case .hit(let plan) = known { return fanOut(&message, plan, origin) }
        route(&message, origin, after: searchRoutes(&message, known))
    }

    @inline(__always)
    private func route(
        _ message: inout Message, _ origin: PublishOrigin, after search: RouteSearch
    ) {
        guard case .found(let plan) = search else { return wait(&message, origin, after: search) }
        fanOut(&message, plan, origin)
        plan.release()
    }

    @inline(never)
    private func wait(_ message: inout Message, _ origin: PublishOrigin, after search: RouteSearch)
    {
        let publish = join(&message, origin)
        settle(publish, as: state(of: publish, after: search))
    }

    /// Starts the search for a publish that is in its line, at whatever place.
    @inline(never)
    func findRoutes(of publish: WaitingPublish, _ message: inout Message) {
        // Routes without a lease must not be used once the lease is back; see `hasStaleRoutes`.
        if message.qos == .atMostOnce, services.clock.readTime >= routeLease.expiresAt {
            return settle(publish, as: .unrouted)
        }
        settle(publish, as: state(of: publish, after: searchRoutes(&message)))
    }

    @inline(never)
    func searchRoutes(_ message: inout Message) -> RouteSearch {
        if services.clock.readTime >= routeLease.checkAt, lacksLease(&message) { return .unleased }
        return searchRoutes(&message, routing.lookup(message))
    }

    @inline(__always)
    private func searchRoutes(_ message: inout Message, _ known: RouteLookup) -> RouteSearch {
        switch known {
        case .hit(let plan):
            plan.retain()
            return .found(plan)
        case .pending(let id): return .queried(id)
        case .miss:
            let name = services.tenants.nameBytes(of: message.tenant)
            if let plan = routing.resolveLocally(
                message, tenantName: name, host, client)
            {
                return .found(plan)
            }
            return routing.openQuery(message, services.tenants, client).map {
                .queried($0)
            } ?? .exhausted
        }
    }

    /// Returns `busy` if the publish now waits for the route lease or for a query.
    func state(of publish: WaitingPublish, after search: RouteSearch) -> WaitingPublish.State {
        switch search {
        case .found(let plan): return .routed(plan, changes: routing.changes)
        case .unleased where !lines.isOverLimit:
            routeLease.hold(publish, &services.timers, now: services.now)
        case .queried(let id) where !lines.isOverLimit: routing.park(publish, behind: id)
        case .unleased, .queried, .exhausted:
            refuseUnrouted(publish.message(), publish.origin, .resourceExhausted)
            return .finished
        }
        services.metrics[.parked] &+= 1
        return .busy
    }

    /// Whether half of the capacity for publishes that wait for routes is in use. A publisher that
    /// adds more is paused until the backlog falls. The other half is for publishes that cannot be
    /// paused.
    var isRouteBacklogHigh: Bool {
        routing.hasManyQueries || lines.isHalfFull
    }

    /// Rejects a message that could not be routed and has had no effect. Counts the drop and
    /// notifies the publisher if it is waiting.
    func refuseUnrouted(
        _ message: borrowing Message, _ origin: PublishOrigin, _ reason: DropReason
    ) {
        let tenant = message.tenant
        let topic = message.topicText
        let publisher = message.publisher
        services.countDrop(reason, kind: .distError, tenant, client: message.publisherHash) {
            services.record(tenant, [UInt8](publisher)) {
                .dist(.distError(topic: topic, messages: 1, code: reason.name))
            }
        }
        finish(origin, .refused(.implementationSpecificError))
    }

    /// Fails a route query that got no response in time. The parked publishes have had no effect
    /// and are rejected.
    func giveUp(_ id: QueryID) {
        for publish in routing.fail(id) { giveUp(publish) }
    }

    func giveUp(_ publish: WaitingPublish) {
        refuseUnrouted(publish.message(), publish.origin, .storeError)
        settle(publish, as: .finished)
    }

    func unpark(_ id: QueryID) {
        guard
            let (plan, released) = routing.finish(
                id, services.tenants, client, readTime: services.clock.readTime)
        else { return }
        let changes = routing.changes
        for publish in released {
            plan.retain()
            settle(publish, as: .routed(plan, changes: changes))
        }
        plan.release()
    }
}

/// The result of looking for the routes of a message.
enum RouteSearch {
    /// The caller owns a reference to the plan.
    case found(RoutePlan)
    case unleased
    case queried(QueryID)
    /// Too many queries are open.
    case exhausted
}
