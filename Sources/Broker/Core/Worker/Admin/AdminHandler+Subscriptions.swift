import Base
import Dist
import Inbox
import MQTT
import NodeAPI
import Policy

/// An administrator's change to the subscriptions of a persistent session.
struct AdminStoredChange {
    /// The kind of change.
    enum Kind {
        /// Once the command is proposed to the inbox, this holds the granted options.
        case add(AdminSubscription)
        case remove([UInt8])
    }

    let ticket: UInt64
    let name: AdminSessionName
    let kind: Kind
    let membersMax: UInt32
    /// The change is retried until this instant while another change of the same filter is in
    /// progress.
    let deadline: Instant
    // Set from the inbox's response.
    var incarnation: UInt64 = 0
    var intent: UInt64 = 0
    var isNew = true

    var filter: [UInt8] {
        switch kind {
        case .add(let subscription): subscription.filter
        case .remove(let filter): filter
        }
    }

    /// The intent that the inbox has recorded for this change.
    var intents: IntentReadyMessage {
        var subscription = StoredSubscription(filter: filter, options: 0)
        if case .add(let wanted) = kind {
            subscription.options = wanted.options.rawValue
            subscription.subscriptionID = wanted.subscriptionID
        }
        return IntentReadyMessage(
            session: name.inboxName,
            intents: [
                IntentReadyMessage.Intent(
                    number: intent, isAddition: isAddition, incarnation: incarnation,
                    subscription: subscription)
            ])
    }

    private var isAddition: Bool { if case .add = kind { true } else { false } }
}

/// Subscribes and unsubscribes on behalf of a session. The tenant's limits apply. The filter is not
/// authorized against the client's access rules, but those rules withhold the messages that
/// the client is denied. Retained messages take a request of their own.
extension AdminHandler {
    // MARK: Persistent sessions

    /// Both commands go through one lane, so the inbox applies them in order.
    func prepare(_ session: SessionPreparation, _ ticket: UInt64) {
        services.clock.settleDowntime()
        let name = session.name.tenant
        let key = InboxKeys.routingKey(session.name.inboxName)
        guard services.tenants.admits(name) else {
            return respond(ticket, .refused(.tenantUnknown))
        }
        guard let tenant = services.tenants.register(name) else {
            return respond(ticket, .refused(.busy))
        }
        var quota = SessionReservation()
        let hasRoom = quota.reserve(for: tenant, in: services.tenants, now: services.now)
        quota.release(for: tenant, in: services.tenants)
        let attach = session.attach(
            at: services.address, services.tenants.settings(for: name),
            services.tenants.queuePolicy(tenant).storedLimits, hasRoom: hasRoom)
        propose(attach, at: key, .connector, ticket)
        _ = services.propose(.inbox, key, .detach) { session.detach.encode(into: &$0) }
    }

    /// Runs the same steps as a SUBSCRIBE, whether the session is connected or not: the inbox
    /// records the change and an intent, dist updates the route, and the intent is completed.
    func changeStored(
        _ name: AdminSessionName, _ kind: AdminStoredChange.Kind, _ ticket: UInt64,
        deadline: Instant? = nil
    ) {
        // Reject shared subscriptions: the session must also join the group's inbox, and only its
        // own worker can do that.
        let filter =
            switch kind {
            case .add(let subscription): subscription.filter
            case .remove(let filter): filter
            }
        guard SharedName(filter) == nil else {
            return respond(ticket, .refused(.sharesNotSupported))
        }
        let settings = services.tenants.settings(for: name.tenant)
        var kind = kind
        let command: InboxCommand
        switch kind {
        case .add(var subscription):
            guard let parsed = subscription.parse(worker.accessChecker.syntax(of: name.tenant))
            else {
                return respond(ticket, .refused(.filterInvalid))
            }
            if parsed.isShared { return respond(ticket, .refused(.sharesNotSupported)) }
            guard services.hasDiskSpace(nameBytes: name.clientID.count + filter.count) else {
                return respond(ticket, .refused(.storageFull))
            }
            switch subscription.granted(by: settings) {
            case .failure(let refusal): return respond(ticket, .refused(refusal))
            case .success(let options): subscription.options = options
            }
            kind = .add(subscription)
            command = .subscribe(
                SubscribeCommand(
                    session: name.inboxName, ownerEpoch: .none,
                    // `noneNew` is a sentinel, so stay below it.
                    filtersMax: min(
                        UInt32(clamping: settings.topicFiltersPerSessionMax),
                        SubscribeCommand.noneNew - 1),
                    subscriptions: [
                        StoredSubscription(
                            filter: subscription.filter, options: subscription.options.rawValue,
                            subscriptionID: subscription.subscriptionID)
                    ], carrier: IntentCarrier(node: services.address.node, epoch: services.epoch)))
        case .remove(let filter):
            command = .unsubscribe(
                UnsubscribeCommand(
                    session: name.inboxName, ownerEpoch: .none, filters: [filter],
                    carrier: IntentCarrier(node: services.address.node, epoch: services.epoch)))
        }
        let change = AdminStoredChange(
            ticket: ticket, name: name, kind: kind,
            membersMax: UInt32(clamping: settings.sharedGroupMembersMax),
            deadline: deadline ?? services.now + NodeRequestLimits.changeWaitsMax)
        let task = AdminTask(ticket: ticket, step: .subscribe(change))
        let key = InboxKeys.routingKey(name.inboxName)
        if !services.propose(.inbox, key, .admin(task), { command.encode(into: &$0) }) {
            respond(ticket, .refused(.busy))
        }
    }

    func storedChanged(_ change: AdminStoredChange, _ result: RawSpan) {
        let bytes = result.array
        guard let response = SubscriptionResult.decode(bytes), let item = response.items.first
        else {
            let isAbsent = InboxResult.status(of: bytes) == .noSession
            return respond(change.ticket, .refused(isAbsent ? .notFound : .unavailable))
        }
        var change = change
        change.incarnation = response.incarnation
        change.intent = item.intent
        switch item.outcome {
        case .changed: break
        case .replaced: change.isNew = false
        case .quotaExceeded: return respond(change.ticket, .refused(.sessionFiltersFull))
        case .absent: return respond(change.ticket, .refused(.notFound))
        case .busy:
            if services.now >= change.deadline
                || !services.isRetried({ [self] in
                    changeStored(change.name, change.kind, change.ticket, deadline: change.deadline)
                })
            {
                respond(change.ticket, .refused(.busy))
            }
            return
        }
        guard change.intent != 0 else { return respondToChanged(change) }
        proposeRoute(of: change)
    }

    private func proposeRoute(of change: AdminStoredChange) {
        let task = AdminTask(ticket: change.ticket, step: .route(change))
        let accepted: Bool
        switch change.kind {
        case .add(let subscription):
            let route = worker.subscriptionHandler.storedRoute(
                change.name.inboxName, change.incarnation, subscription.filter,
                subscription.options.rawValue, subscription.subscriptionID)
            accepted = worker.subscriptionHandler.changeRoute(route, .admin(task)) {
                $0.add(route, membersMax: change.membersMax)
            }
        case .remove(let filter):
            let route = worker.subscriptionHandler.storedRoute(
                change.name.inboxName, change.incarnation, filter, 0, 0)
            accepted = worker.subscriptionHandler.changeRoute(route, .admin(task)) {
                $0.remove(route)
            }
        }
        if !accepted {
            services.retryIntentsLater(change.intents)
            respond(change.ticket, .refused(.unknown))
        }
    }

    func storedRouteChanged(_ change: AdminStoredChange, _ result: RawSpan) {
        let code = RouteResultDecoder.codes(result)?.first
        guard code?.isDone == true else {
            services.retryIntentsLater(change.intents)
            return respond(
                change.ticket, .refused(code == .groupFull ? .groupFull : .unknown))
        }
        services.complete(IntentTask(change.intents, isOwn: true))
        respondToChanged(change)
    }

    private func respondToChanged(_ change: AdminStoredChange) {
        switch change.kind {
        case .add(let subscription):
            respond(
                change.ticket,
                .subscribed(maximumQoS: subscription.options.maximumQoS, isNew: change.isNew))
        case .remove: respond(change.ticket, .done)
        }
    }

    // MARK: Transient sessions

    func subscribeConnection(
        _ name: AdminConnectionName, _ subscription: AdminSubscription, _ ticket: UInt64
    ) {
        withConnection(name, ticket) { session in
            let settings = services.tenants[session.pointee.tenant].pointee.settings
            guard !session.pointee.windows.isStored else {
                return respond(ticket, .refused(.moved))
            }
            var subscription = subscription
            guard
                let parsed = subscription.parse(
                    worker.accessChecker.syntax(of: session.pointee.tenant))
            else {
                return respond(ticket, .refused(.filterInvalid))
            }
            switch subscription.granted(by: settings) {
            case .failure(let refusal): respond(ticket, .refused(refusal))
            case .success(let options):
                if !worker.accessChecker.permits(.subscribe, parsed, options.maximumQoS, session) {
                    worker.accessChecker.checkAllDeliveries(session)
                }
                let task = SubscribeTask(
                    session: session.ref, packetID: 0, isSubscribe: true,
                    subscriptionID: subscription.subscriptionID)
                task.admin = ticket
                task.entries = [
                    SubscribeTask.Entry(
                        filter: subscription.filter, options: options,
                        code: .granted(options.maximumQoS))
                ]
                worker.subscriptionHandler.subscribeTransient(task, session)
            }
        }
    }

    /// `subscription` has the granted QoS. The response does not wait for the messages.
    func sendRetained(
        _ name: AdminConnectionName, _ subscription: AdminSubscription, _ ticket: UInt64
    ) {
        withConnection(name, ticket) { session in
            respond(ticket, .done)
            var subscription = subscription
            let syntax = worker.accessChecker.syntax(of: session.pointee.tenant)
            guard subscription.parse(syntax) != nil else { return }
            let entry = SubscribeTask.Entry(
                filter: subscription.filter, options: subscription.options,
                code: .granted(subscription.options.maximumQoS), isNew: false)
            guard worker.replayer.mayReplay(entry, session) else { return }
            let task = SubscribeTask(session: session.ref, packetID: 0, isSubscribe: true)
            task.admin = ticket
            worker.replayer.cancelReplays(of: [entry.filter], session)
            worker.replayer.startReplays([entry], task, session)
        }
    }

    func unsubscribeConnection(
        _ name: AdminConnectionName, _ filter: [UInt8], _ ticket: UInt64
    ) {
        withConnection(name, ticket) { session in
            // The connection also deletes the replay of a persistent session, and stops reading.
            let isReplay =
                worker.subscriptionHandler.streams?.subscription(filter, of: session.ref) != nil
            guard isReplay || !session.pointee.windows.isStored else {
                return respond(ticket, .refused(.moved))
            }
            guard isFilter(filter) else {
                return respond(ticket, .refused(.filterInvalid))
            }
            let filter = worker.accessChecker.subscription(meantBy: filter, session)
            let task = SubscribeTask(session: session.ref, packetID: 0, isSubscribe: false)
            task.admin = ticket
            task.entries = [
                SubscribeTask.Entry(
                    filter: filter, options: SubscriptionOptions(rawValue: 0), code: .success)
            ]
            worker.replayer.cancelReplays(of: [filter], session)
            worker.subscriptionHandler.unsubscribeTransient(task, session)
        }
    }

    private func isFilter(_ filter: [UInt8]) -> Bool {
        filter.withRawSpan {
            (try? TopicFilter.parse($0, ByteRange(whole: $0), .protocolLimits)) != nil
        }
    }
}
