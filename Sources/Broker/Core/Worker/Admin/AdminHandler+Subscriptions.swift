import Base
import Dist
import Inbox
import MQTT
import NodeAPI
import Policy

/// A change to one subscription of a persistent session, or of the queue of a sink.
struct AdminStoredChange {
    let session: SessionName
    /// A removal has only the filter.
    var subscription: StoredSubscription
    let isAddition: Bool
    var ownerEpoch = OwnerEpoch.none
    /// The limits of the session's subscriptions and of a group's members.
    var filtersMax: UInt32 = 0
    var membersMax: UInt32 = 0

    init(adding wanted: AdminSubscription, to name: AdminSessionName) {
        session = name.inboxName
        subscription = StoredSubscription(
            filter: wanted.filter, options: wanted.options.rawValue,
            subscriptionID: wanted.subscriptionID)
        isAddition = true
    }

    init(removing filter: [UInt8], from name: AdminSessionName) {
        session = name.inboxName
        subscription = StoredSubscription(filter: filter, options: 0)
        isAddition = false
    }

    func command(_ carrier: IntentCarrier) -> InboxCommand {
        isAddition
            ? .subscribe(
                SubscribeCommand(
                    session: session, ownerEpoch: ownerEpoch, filtersMax: filtersMax,
                    subscriptions: [subscription], carrier: carrier))
            : .unsubscribe(
                UnsubscribeCommand(
                    session: session, ownerEpoch: ownerEpoch, filters: [subscription.filter],
                    carrier: carrier))
    }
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
        guard admitsData(of: name) else {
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
        relay(command: attach.encoded, at: key, ticket)
        _ = services.propose(.inbox, key, .detach) { session.detach.encode(into: &$0) }
    }

    func subscribe(
        _ name: AdminSessionName, _ wanted: AdminSubscription,
        _ respond: @escaping Responder<AdminGrant>
    ) {
        if let refusal = Self.refusal(of: wanted.filter, name) { return respond(.failure(refusal)) }
        let deadline = services.now + NodeRequestLimits.changeWaitsMax
        let show = InboxQuery.show(name.inboxName).encoded
        query(show, at: InboxKeys.routingKey(name.inboxName), respond) { [self] record in
            let prefix = SessionSummary.decode(record.array)?.mountPoint ?? []
            guard prefix.isEmpty || MountPoint(prefix).contains(wanted.filter) else {
                return respond(.failure(.outsideMountPoint))
            }
            subscribe(name, wanted, until: deadline, respond)
        }
    }

    private func subscribe(
        _ name: AdminSessionName, _ wanted: AdminSubscription, until deadline: Instant,
        _ respond: @escaping Responder<AdminGrant>
    ) {
        var granted = wanted
        guard let parsed = granted.parse(worker.accessChecker.syntax(of: name.tenant)) else {
            return respond(.failure(.filterInvalid))
        }
        if parsed.isShared { return respond(.failure(.sharesNotSupported)) }
        guard services.hasDiskSpace(nameBytes: name.clientID.count + wanted.filter.count) else {
            return respond(.failure(.storageFull))
        }
        let settings = services.tenants.settings(for: name.tenant)
        switch granted.granted(by: settings) {
        case .failure(let refusal): return respond(.failure(refusal))
        case .success(let options): granted.options = options
        }
        var change = AdminStoredChange(adding: granted, to: name)
        change.subscription.options |= StoredSubscription.apiMark
        // `noneNew` is a sentinel, so stay below it.
        change.filtersMax = min(
            UInt32(clamping: settings.topicFiltersPerSessionMax), SubscribeCommand.noneNew - 1)
        change.membersMax = UInt32(clamping: settings.sharedGroupMembersMax)
        let retry = { [self] in subscribe(name, granted, until: deadline, respond) }
        apply(change, retry: (deadline, retry)) { isNew in
            respond(isNew.map { (granted.options.maximumQoS, $0) })
        }
    }

    func unsubscribe(
        _ name: AdminSessionName, filter: [UInt8], _ respond: @escaping Responder<Void>
    ) {
        if let refusal = Self.refusal(of: filter, name) { return respond(.failure(refusal)) }
        let deadline = services.now + NodeRequestLimits.changeWaitsMax
        func attempt() {
            let change = AdminStoredChange(removing: filter, from: name)
            apply(change, retry: (deadline, attempt)) { respond($0.map { _ in }) }
        }
        attempt()
    }

    private static func refusal(of filter: [UInt8], _ name: AdminSessionName) -> AdminFailure? {
        if name.isHidden { return .malformed }
        // The session must also join the group's inbox, and only its own worker can do that.
        return SharedName(filter) == nil ? nil : .sharesNotSupported
    }

    /// Runs the same steps as a SUBSCRIBE, whether the session is connected or not: the inbox
    /// records the change and an intent, dist updates the route, and the intent is completed.
    ///
    /// `retry` runs while another change of the same filter is in progress. The result is false if
    /// the change has replaced a subscription.
    func apply(
        _ change: AdminStoredChange, retry: (deadline: Instant, run: () -> Void)? = nil,
        _ respond: @escaping Responder<Bool>
    ) {
        let carrier = IntentCarrier(node: services.address.node, epoch: services.epoch)
        let key = InboxKeys.routingKey(change.session)
        propose(change.command(carrier).encoded, at: key, respond) { [self] result in
            let bytes = result.array
            guard let response = SubscriptionResult.decode(bytes), let item = response.items.first
            else {
                let isAbsent = InboxResult.status(of: bytes) == .noSession
                return respond(.failure(isAbsent ? .notFound : .unavailable))
            }
            switch item.outcome {
            case .changed, .replaced: break
            case .quotaExceeded: return respond(.failure(.sessionFiltersFull))
            case .absent: return respond(.failure(.notFound))
            case .busy:
                if let retry, services.now < retry.deadline, services.isRetried(retry.run) {
                    return
                }
                return respond(.failure(.busy))
            }
            let isNew = item.outcome == .changed
            guard item.intent != 0 else { return respond(.success(isNew)) }
            changeRoute(of: change, intent: item.intent, incarnation: response.incarnation) {
                respond($0.map { isNew })
            }
        }
    }

    /// Carries out the intent that the inbox has recorded. After a failure, it is retried later.
    private func changeRoute(
        of change: AdminStoredChange, intent: UInt64, incarnation: UInt64,
        _ respond: @escaping Responder<Void>
    ) {
        let subscription = change.subscription
        let intents = IntentReadyMessage(
            session: change.session,
            intents: [
                IntentReadyMessage.Intent(
                    number: intent, isAddition: change.isAddition, incarnation: incarnation,
                    subscription: subscription)
            ])
        func fail(_ failure: AdminFailure) {
            services.retryIntentsLater(intents)
            respond(.failure(failure))
        }
        let operation = Operation.rare { [self] completion, result in
            guard completion.status == .done else { return fail(AdminFailure(completion.status)) }
            let code = RouteResultDecoder.code(at: 0, in: result)
            guard code?.isDone == true else {
                return fail(code == .groupFull ? .groupFull : .unknown)
            }
            services.complete(IntentTask(intents, isOwn: true))
            respond(.success(()))
        }
        let route = worker.subscriptionHandler.storedRoute(
            change.session, incarnation, subscription.filter, subscription.options,
            subscription.subscriptionID)
        let isProposed = worker.subscriptionHandler.changeRoute(
            RouteChange(route, isAddition: change.isAddition, membersMax: change.membersMax),
            operation)
        if !isProposed { fail(.unknown) }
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
            guard worker.accessChecker.isWithinMountPoint(parsed, session) else {
                return respond(ticket, .refused(.outsideMountPoint))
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
