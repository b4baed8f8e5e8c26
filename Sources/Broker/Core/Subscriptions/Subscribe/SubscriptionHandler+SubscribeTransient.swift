import Base
import Dist
import MQTT

/// SUBSCRIBE for a transient session. Its filters go into the worker's filter table, and their
/// routes name the worker as the receiver.
extension SubscriptionHandler {
    func subscribeTransient(_ task: SubscribeTask, _ session: SessionHandle) {
        let settings = services.tenants[session.pointee.tenant].pointee.settings
        task.waiting = 1
        streams?.subscribe(task, session)
        for position in task.entries.indices where task.entries[position].changesRoute {
            let filter = task.entries[position].filter
            let isFull = session.pointee.filters.count >= settings.topicFiltersPerSessionMax
            let exhausted = isFull ? nil : takeSubscription(filter, session)
            let isTaken = !isFull && exhausted == nil
            guard isTaken || isSubscribed(filter, session) else {
                if let exhausted { services.reportExhausted(exhausted, session) }
                task.refusedFor = exhausted ?? task.refusedFor
                task.entries[position].code = .quotaExceeded
                continue
            }
            let change = enterFilter(
                filter, task.entries[position].grantedOptions, task.subscriptionID, session)
            task.entries[position].isNew = !change.wasReplaced
            task.entries[position].isEntered = !change.wasReplaced
            if change.wasReplaced {
                if isTaken { giveBackSubscription(filter, session) }
            } else {
                session.pointee.filters.append(change.token.slot)
                services.metrics[.subscriptions] &+= 1
            }
            addRoute(task, position, change.token, session)
            groupHandler.join(task, position, slot: change.token.slot, session)
        }
        arrived(task)
    }

    /// Whether the session already has the filter, so that a new subscription only replaces it.
    private func isSubscribed(_ filter: [UInt8], _ session: SessionHandle) -> Bool {
        filter.withUnsafeBytes {
            services.filters.isSubscribed(
                tenant: UInt32(bitPattern: session.pointee.tenant.index), filter: $0,
                session: session.index, isMember: SharedName(filter) != nil)
        }
    }

    private func enterFilter(
        _ name: [UInt8], _ options: SubscriptionOptions, _ subscriptionID: UInt32,
        _ session: SessionHandle
    ) -> FilterTable.Change {
        let subscriber = Subscriber(
            session: session.index, options: options.rawValue, subscriptionID: subscriptionID)
        let tenant = UInt32(bitPattern: session.pointee.tenant.index)
        return name.withUnsafeBytes { filter in
            SharedName(name) == nil
                ? services.filters.subscribe(tenant: tenant, filter: filter, subscriber: subscriber)
                : services.filters.subscribeMember(
                    tenant: tenant, filter: filter, subscriber: subscriber,
                    hasSmallWindow: session.pointee.windows.receiveMaximum
                        < WorkerLimits.directWindowMin,
                    hasOtherGroups: session.pointee.cold?.share?.memberships.isEmpty == false)
        }
    }

    /// Adds a filter's route to dist. This is done even if another session has the filter, because
    /// that session's route may still be in flight. An existing route costs one no-op command.
    private func addRoute(
        _ task: SubscribeTask, _ position: Int, _ token: FilterToken, _ session: SessionHandle
    ) {
        let route = transientRoute(
            services.tenants.name(of: session.pointee.tenant), task.entries[position].filter, token)
        let members = services.tenants.membersMax(
            task.entries[position].filter, session.pointee.tenant)
        task.waiting += 1
        let change = RouteChange(route, isAddition: true, membersMax: members)
        if !changeRoute(change, .route(task, entry: position)) {
            task.waiting -= 1
            task.entries[position].code = .implementationSpecificError
            services.reportRoute(task, position, session)
        }
    }

    /// Removes the filters that were rejected by dist or by their group from the filter table.
    /// Otherwise the route of another session's subscription would deliver messages for them.
    func removeRejectedFilters(_ task: SubscribeTask) {
        for entry in task.entries where entry.isEntered && entry.code.isFailure {
            guard !task.isGranted(entry.filter) else { continue }
            services.withSession(task.session) { session in
                _ = leaveFilter(entry.filter, session)
            }
        }
    }
}
