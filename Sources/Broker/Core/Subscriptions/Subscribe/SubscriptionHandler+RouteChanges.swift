import Base
import Dist
import Inbox
import KV
import Policy

/// Builds the dist routes of a session, proposes adding or removing them, and handles the results.
extension SubscriptionHandler {
    func transientRoute(
        _ tenant: [UInt8], _ filter: [UInt8], _ token: FilterToken
    ) -> Route {
        let receiver = RouteReceiver.transient(
            address: services.address, epoch: services.epoch, token: token.rawValue)
        if let shared = SharedName(filter) {
            return Route(
                tenant: tenant, filter: shared.filter, group: shared.group, receiver: receiver)
        }
        return Route(tenant: tenant, filter: filter, receiver: receiver)
    }

    func storedRoute(
        _ name: SessionName, _ incarnation: UInt64, _ filter: [UInt8], _ options: UInt8,
        _ subscriptionID: UInt32
    ) -> Route {
        let receiver = RouteReceiver.stored(
            clientID: name.clientID, incarnation: incarnation, options: options,
            subscriptionID: subscriptionID)
        if let shared = SharedName(filter) {
            return Route(
                tenant: name.tenant, filter: shared.filter, group: shared.group,
                receiver: receiver)
        }
        return Route(tenant: name.tenant, filter: filter, receiver: receiver)
    }

    /// Proposes a change, or adds it to the command that its request has just proposed to the same
    /// range. Returns false if it was rejected; it then has no effect.
    func changeRoute(_ change: RouteChange, _ operation: Operation) -> Bool {
        var writer = ByteWriter(capacity: 128)
        change.encodeRoutingKey(into: &writer)
        return writer.withSpan { key in
            if joinLastCommand(change, operation, key) { return true }
            return services.submit(operation) { token in
                services.client.propose(
                    .dist, key: key, token: token, now: services.now,
                    mayExceedLimits: operation.hasTenantWindow
                ) { change.encodeCommand(into: &$0) }
            }
        }
    }

    private func joinLastCommand(_ change: RouteChange, _ operation: Operation, _ key: RawSpan)
        -> Bool
    {
        guard services.sendBuffer.versions.active.joinsRouteChanges else { return false }
        return services.client.extendLastCommand(.dist, key: key, now: services.now) {
            token, offset, bytes in
            guard let total = services.operations.join(route: operation, to: token) else {
                return false
            }
            change.append(to: &bytes, commandAt: offset, total: total)
            return true
        }
    }

    /// Proposes the removal of a route. Returns false if it was rejected for now and must be
    /// retried.
    @discardableResult
    func removeRoute(_ vacated: FilterTable.Vacated) -> Bool {
        let tenant = TenantSlot(Int32(vacated.tenant))
        let route = transientRoute(services.tenants.name(of: tenant), vacated.filter, vacated.token)
        var charge = services.subscribing.charge(1, to: tenant)
        let accepted = changeRoute(
            RouteChange(route, isAddition: false), .routeRemoval(vacated, charge))
        if !accepted {
            services.subscribing.release(&charge)
            removeRouteLater(vacated)
        }
        return accepted
    }

    /// Retries a route removal later. If the filter is subscribed again in the meantime, its new
    /// route has a different token and is not affected.
    func removeRouteLater(_ vacated: FilterTable.Vacated) {
        // A leftover route points to an unused token. It wastes resources but delivers nothing, and
        // is removed when this node's epoch ends.
        let isRetried = services.isRetried { [self] in removeRoute(vacated) }
        if !isRetried { services.metrics[.routesLeftBehind] &+= 1 }
    }

    /// Called when a route change has taken effect on all nodes, or was rejected.
    func routeDone(_ task: SubscribeTask, _ position: Int, _ code: RouteCode?) {
        if task.isSubscribe, code?.isDone != true {
            task.entries[position].code =
                code == .groupFull ? .quotaExceeded : .implementationSpecificError
        }
        // A rejection by a full group is final. Any other failure is retried.
        if code?.isDone != true, code != .groupFull { services.deferIntents(task, [position]) }
        if exchange(&task.entries[position].joinsAfterRoute, with: false) {
            if code == .groupFull {
                task.entries[position].prefixed = .init(
                    refusal: "another session has this exclusive subscription")
            }
            if code?.isDone == true { groupHandler.proposeJoin(task, position) }
        }
        services.withSession(task.session) { session in
            if task.isSubscribe || code?.isDone == true {
                services.reportRoute(task, position, session)
            } else {
                reportLeftBehind(task.entries[position].filter, session)
            }
        }
        arrived(task)
    }

    func reportLeftBehind(_ filter: [UInt8], _ session: SessionHandle) {
        services.report(.unmatchError, session) {
            .dist(
                .unmatchError(
                    filter: String(decoding: filter, as: UTF8.self),
                    receiver: String(decoding: session.pointee.clientID, as: UTF8.self),
                    reason: "the route removal was rejected"))
        }
    }
}
