import Base
import Inbox
import MQTT
import Policy

/// Subscribes a new connection to its tenant's `AutoSubscribe` list, before CONNACK. The list takes
/// the path of a SUBSCRIBE packet, with all its checks, and gets no SUBACK.
///
/// ```
///   claim, attach -> read the session's subscriptions -> subscribe -> CONNACK
///      -> messages that have arrived meanwhile -> retained messages -> the client's packets
/// ```
extension SubscriptionHandler {
    func beginAutoSubscribe(_ attachment: AttachResult?, _ session: SessionHandle) {
        session.pointee.transition(.sessionOpened)
        services.coldState(session).handshake.pending = PendingConnack(
            attachment, automaticEntries(session))
        keepSubscriptions(
            attachment?.subscriptions ?? [], skip: 0,
            hasMore: attachment?.hasMoreSubscriptions == true, session)
    }

    /// Takes one page of the subscriptions that the session has already.
    func keepSubscriptions(
        _ page: [StoredSubscription], skip: Int, hasMore: Bool, _ session: SessionHandle
    ) {
        session.pointee.cold?.handshake.pending?.keep(page) {
            accessChecker.subscription(meantBy: accessChecker.mounted(filter: $0, session), session)
        }
        guard hasMore else { return subscribeAutomatically(session) }
        // If the query fails, the connect timeout ends the connection.
        let next = skip + page.count
        groupHandler.querySubscriptions(skip: next, session) { [self] page, session in
            guard session.pointee.phase == .subscribing else { return }
            keepSubscriptions(page.subscriptions, skip: next, hasMore: page.hasMore, session)
        }
    }

    /// Called again when the authorizer has responded.
    func subscribeAutomatically(_ session: SessionHandle) {
        guard let pending = session.pointee.cold?.handshake.pending else { return }
        guard !pending.entries.isEmpty else {
            return services.callUp { $0.accept(pending.attachment, session) }
        }
        var writer = ByteWriter()
        SubscribeRequest(packetID: 1, entries: pending.entries.map(\.request))
            .encode(.v5, into: &writer)
        writer.array.withRawSpan { bytes in
            guard
                case .frame(let header) = FixedHeader.decode(
                    bytes, offset: 0, maximumPacketSize: .max),
                case .subscribe(let packet)? = try? Packet.decode(header, bytes, .server(.v5))
            else { return services.callUp { $0.accept(pending.attachment, session) } }
            handleSubscribe(packet, bytes, session, isAutomatic: true)
        }
    }

    /// A client cannot notice that it lacks a subscription, so a failure that will pass refuses the
    /// connection. Any other failure would shut the client out for good, and is only logged.
    func subscribedAutomatically(_ task: SubscribeTask, _ session: SessionHandle) {
        guard let pending = session.pointee.cold?.handshake.pending else { return }
        let codes = task.entries.map(\.code)
        if let resource = task.refusedFor ?? task.exhausted, codes.contains(.quotaExceeded) {
            reportRefusedFilters(task, session)
            services.refuseConnect(
                session, .quotaExceeded, .session(.outOfTenantResource(resource: resource)),
                because: resource.growthCause)
        } else if codes.contains(.implementationSpecificError) || codes.contains(.unspecifiedError)
        {
            reportRefusedFilters(task, session)
            services.refuseConnect(
                session, .serverUnavailable,
                .disconnect(.inboxTransientError(reason: "AutoSubscribe")))
        } else {
            pending.task = task
            services.callUp { $0.accept(pending.attachment, session) }
        }
    }

    /// QoS 1 for a persistent session, which would otherwise miss what is published while it is
    /// offline. Rules that allow the filter only at QoS 0 must not cost it the subscription.
    private func defaultQoS(of filter: [UInt8], _ session: SessionHandle) -> QoS {
        guard session.pointee.windows.isStored,
            let parsed = try? accessChecker.syntax(of: session.pointee.tenant)
                .parse(filter: accessChecker.mounted(filter: filter, session)),
            accessChecker.permits(.subscribe, parsed, .atLeastOnce, session)
        else { return .atMostOnce }
        return .atLeastOnce
    }

    private func automaticEntries(_ session: SessionHandle) -> [PendingConnack.Entry] {
        let list =
            AutoSubscription.list(
                services.tenants[session.pointee.tenant].pointee.settings.autoSubscribe)
            ?? []
        return list.compactMap { one -> PendingConnack.Entry? in
            if let filter = one.filter.expand(
                clientID: session.pointee.clientID, user: session.pointee.principal),
                TopicFilter.isValid(filter)
            {
                let qos = one.hasQoS ? one.options.maximumQoS : defaultQoS(of: filter, session)
                let options = one.options.with(maximumQoS: qos)
                return (SubscribeRequest.Entry(filter: filter, options: options), one.hasQoS)
            }
            let cause = EventCause(
                "the client ID or user is empty, or has /, +, # or a leading $", "AutoSubscribe")
            services.report(.subscribeRefused, session, because: cause) {
                .packet(
                    .subscribeRefused(
                        packetType: "SUBSCRIBE", filter: one.text,
                        code: ReasonCode.topicFilterInvalid.logText))
            }
            return nil
        }
    }

    /// Reads the packets after CONNECT, once the automatic subscriptions have started.
    func beginInput(_ session: SessionHandle) {
        guard let pending = session.pointee.cold?.handshake.pending.take() else {
            return services.resumeInput(session, from: .controlPacket)
        }
        guard session.pointee.phase == .live else { return }
        services.sessions.dropColdStateIfUnused(session)
        services.callUp { $0.sendQueued(session) }
        guard let task = pending.task else {
            return services.resumeInput(session, from: .controlPacket)
        }
        startDeliveries(of: task, session)
    }
}
