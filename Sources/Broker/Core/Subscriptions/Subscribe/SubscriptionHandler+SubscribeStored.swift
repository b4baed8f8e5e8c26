import Base
import Dist
import Inbox
import MQTT
import Policy

/// SUBSCRIBE for a persistent session. First the inbox stores the subscription and an intent to
/// change the route, then dist stores the route, and finally the intent is completed.
///
/// If any participant fails along the way, the inbox's leader has the intent executed. See
/// `receiveIntentReady`.
extension SubscriptionHandler {
    func subscribeStored(_ task: SubscribeTask, _ session: SessionHandle) {
        if let reviewed = session.pointee.access?.reviewedFilters {
            for entry in task.entries where !entry.code.isFailure {
                entry.accessFilters.forEach(reviewed.allowNew)
            }
            for membership in session.pointee.cold?.share?.memberships ?? []
            where membership.restriction.level != .full {
                groupHandler.reviewAccess(membership, ifSubscribable: .full, session)
            }
        }
        task.waiting = 1
        streams?.subscribe(task, session)
        putSubscriptions(
            task, task.entries.indices.filter { task.entries[$0].changesRoute }, session)
        arrived(task)
    }

    /// Retries the filters for which the inbox responded `busy`.
    func retryBusyFilters(_ task: SubscribeTask, _ positions: [Int]) {
        if let session = services.find(task.session) {
            if task.isSubscribe {
                putSubscriptions(task, positions, session)
            } else {
                removeSubscriptions(task, positions, session)
            }
        }
        arrived(task)
    }

    private func putSubscriptions(_ task: SubscribeTask, _ open: [Int], _ session: SessionHandle) {
        let settings = services.tenants[session.pointee.tenant].pointee.settings
        var adding: [Int] = []
        var replacing: [Int] = []
        // The packet may contain a filter twice. Both occurrences must go into one command, because
        // the intent of the first would block the second in a separate command.
        var seen = Set<ByteKey>(minimumCapacity: open.count)
        var refused = Set<ByteKey>()
        for position in open {
            // Save the granted QoS in the options, because the code may later be replaced by a
            // failure code.
            let entry = task.entries[position]
            task.entries[position].options = entry.grantedOptions
            let key = ByteKey(entry.filter)
            if seen.insert(key).inserted, !reserveSubscription(task, position, session) {
                refused.insert(key)
            }
            if refused.contains(key) {
                replacing.append(position)
            } else {
                adding.append(position)
            }
        }
        // `noneNew` is a sentinel, so stay below it.
        let most = min(
            UInt32(clamping: settings.topicFiltersPerSessionMax), SubscribeCommand.noneNew - 1)
        putSubscriptions(task, adding, filtersMax: most, session)
        putSubscriptions(task, replacing, filtersMax: SubscribeCommand.noneNew, session)
    }

    private func putSubscriptions(
        _ task: SubscribeTask, _ positions: [Int], filtersMax: UInt32, _ session: SessionHandle
    ) {
        guard !positions.isEmpty else { return }
        guard positions.count <= InboxLimits.itemsPerCommandMax else {
            for part in task.divide(positions) {
                putSubscriptions(task, part, filtersMax: filtersMax, session)
            }
            return giveBackReservations(task, task.repeats.map(\.position), session.pointee.tenant)
        }
        let name = services.sessionName(session)
        let command = SubscribeCommand(
            session: name, ownerEpoch: session.pointee.ownerEpoch, filtersMax: filtersMax,
            subscriptions: positions.map { task.subscription(task.entries[$0]) },
            carrier: IntentCarrier(node: services.address.node, epoch: services.epoch))
        task.name = name
        task.waiting += 1
        let tenant = session.pointee.tenant
        if session.pointee.stored?.expectsResubscribe == true,
            services.sendQuery(
                .inbox, InboxKeys.routingKey(name), .resubscribe(task, positions, tenant),
                InboxQuery.resubscribe(command).encoded)
        {
            return
        }
        session.pointee.stored?.expectsResubscribe = false
        let accepted = services.propose(
            .inbox, InboxKeys.routingKey(name), .storedSubscription(task, positions, tenant)
        ) { InboxCommand.subscribe(command).encode(into: &$0) }
        if !accepted {
            giveBackReservations(task, positions, tenant)
            failStored(task, positions)
        }
    }

    /// Completes an unchanged SUBSCRIBE without a write, and proposes any other.
    func resubscribeDone(
        _ task: SubscribeTask, _ positions: [Int], _ tenant: TenantSlot,
        _ result: SubscriptionResult?
    ) {
        if result?.items.count == positions.count {
            return storedSubscriptionDone(task, positions, tenant, result)
        }
        giveBackReservations(task, positions, tenant)
        services.find(task.session)?.pointee.stored?.expectsResubscribe = false
        retryBusyFilters(task, positions)
    }

    /// Called when the inbox has stored the subscriptions and their intents. Changes the routes
    /// next.
    func storedSubscriptionDone(
        _ task: SubscribeTask, _ positions: [Int], _ tenant: TenantSlot,
        _ result: SubscriptionResult?
    ) {
        giveBackReservations(task, positions, tenant)
        guard let result, result.items.count == positions.count else {
            failStored(task, positions)
            return
        }
        task.incarnation = result.incarnation
        for (position, item) in zip(positions, result.items) {
            task.entries[position].intent = item.intent
        }
        guard let session = services.find(task.session) else {
            services.deferIntents(task, positions)
            arrived(task)
            return
        }
        var busy: [Int] = []
        for (position, item) in zip(positions, result.items) {
            switch item.outcome {
            case .changed: break
            case .replaced: task.entries[position].isNew = false
            case .quotaExceeded:
                task.entries[position].code = .quotaExceeded
                if let exhausted = task.exhausted { services.reportExhausted(exhausted, session) }
            case .absent: task.entries[position].code = .noSubscriptionExisted
            case .busy:
                busy.append(position)
                continue
            }
            // The session may have an exclusive subscription whose route was refused in its
            // absence.
            let isExclusive = services.tenants.isExclusive(task.entries[position].filter, tenant)
            if item.intent != 0 || isExclusive && item.outcome == .replaced {
                changeStoredRoute(task, position, session)
            }
            guard !task.entries[position].code.isFailure else { continue }
            if task.isSubscribe {
                groupHandler.join(task, position, slot: nil, session)
            } else {
                groupHandler.leaveGroup(task.entries[position].filter, session)
            }
        }
        if !busy.isEmpty {
            task.waiting += 1
            let isRetried = services.isRetried { [self, busy] in retryBusyFilters(task, busy) }
            if !isRetried { failStored(task, busy) }
        }
        arrived(task)
    }

    func failStored(_ task: SubscribeTask, _ positions: [Int]) {
        for position in positions { task.entries[position].code = .implementationSpecificError }
        arrived(task)
    }

    private func changeStoredRoute(
        _ task: SubscribeTask, _ position: Int, _ session: SessionHandle
    ) {
        let entry = task.entries[position]
        let options = task.subscription(entry).options
        let route = storedRoute(
            task.name ?? services.sessionName(session), task.incarnation, entry.filter, options,
            task.subscriptionID)
        let members = services.tenants.membersMax(entry.filter, session.pointee.tenant)
        task.waiting += 1
        let change = RouteChange(route, isAddition: task.isSubscribe, membersMax: members)
        if !changeRoute(change, .route(task, entry: position)) {
            task.waiting -= 1
            services.deferIntents(task, [position])
            task.entries[position].code = .implementationSpecificError
            services.reportRoute(task, position, session)
        }
    }
}
