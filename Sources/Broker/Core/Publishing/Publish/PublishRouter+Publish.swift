import Base
import Inbox
import KV
import MQTT
import NodeAPI
import Policy
import Retain

/// Handles a PUBLISH from the client's packet up to the lookup of its receivers.
///
/// ```
///   handlePublish: rate, alias, rules, permission, window
///     -> publish (PublishRouter+PublishLines)
/// ```
/// Every check runs before the first proposal, so a rejected publish has no side effects.
extension PublishRouter {
    /// Forgets what the last publish has cached about its connection and its permissions.
    @inline(__always)
    func forgetPublisher() {
        publisherNames.session = nil
        run.end()
    }

    /// Handles a PUBLISH that is like the one before it. Returns false for any other.
    @inline(__always)
    func passRepeated(_ header: FixedHeader, _ bytes: RawSpan, _ session: SessionHandle) -> Bool {
        guard run.isOpen, !services.overload.isShedding,
            let packet = PublishPacket.decode(
                header, bytes, session.pointee.windows.version, like: run.first)
        else { return false }
        handleRepeated(packet, header, bytes, session)
        return true
    }

    func handlePublish(
        _ packet: PublishPacket, _ header: FixedHeader, _ bytes: RawSpan, _ session: SessionHandle
    ) {
        // The will of the client's last connection must come first, so this packet is read again
        // later. QoS 2 from a persistent session needs no wait: it follows the will through the
        // outbox.
        if session.pointee.flags.contains(.awaitsEarlierWill),
            packet.qos != .exactlyOnce || !session.pointee.windows.isStored
        {
            services.pauseInput(session, for: .earlierWill)
            return queryEarlierWill(session)
        }
        // No acknowledgement shows when QoS 0 has arrived, so this connection's will must ask.
        if packet.qos == .atMostOnce { session.pointee.flags.insert(.publishedQoS0) }
        services.metrics[.publishesIn] &+= 1
        // This packet differs from the last one, whose checks and plan no longer apply.
        run.end()
        let tenant = services.tenants[session.pointee.tenant]
        // The rate comes first, so that refused packets count too.
        if tenant.pointee.settings.publishesPerSecond != 0,
            exceedsRate(packet, bytes, session)
        {
            return
        }
        // Even a packet that is refused below sets its alias, because later packets rely on it.
        guard let topic = resolveTopic(packet, bytes, session) else { return }
        // A client that has lost its state may use an unreleased packet ID for a new message, which
        // must not be taken for a duplicate.
        if packet.qos == .exactlyOnce, session.pointee.windows.isStored,
            !releaseIfReused(packet, topic, bytes, session)
        {
            return
        }
        // An overloaded node sheds before it spends time on rules or asks an authorizer.
        if services.overload.isShedding, shed(packet, topic, session) { return }
        if let refusal = refusal(of: packet, topic, bytes, session) {
            // A delayed message is checked with the topic behind its prefix, and then stored.
            if refusal == .isDelayed { return handleDelayed(packet, topic, bytes, session) }
            return refusePublish(packet, topic, refusal, session)
        }
        // A repeated QoS 2 packet ends here.
        guard let origin = origin(of: packet, topic, session) else { return }
        // Further packets of this read with the same topic can skip all of the checks above.
        if packet.isRepeatable, mayRepeat(packet, session) { run.begin(packet) }
        withMessage(packet, header, topic, bytes, session) { message in
            if tenant.pointee.settings.stamps.rawValue == 0 {
                accept(&message, packet, origin, session)
            } else {
                acceptStamped(&message, packet, origin, session)
            }
        }
    }

    /// Not inlined, because its closure would make every publish retain the worker.
    @inline(never)
    private func acceptStamped(
        _ message: inout Message, _ packet: PublishPacket, _ origin: PublishOrigin,
        _ session: SessionHandle
    ) {
        run.end()
        let stamps = services.tenants[session.pointee.tenant].pointee.settings.stamps
        message.withStamps(stamps, user: session.pointee.principal) {
            accept(&$0, packet, origin, session)
        }
    }

    @inline(__always)
    private func accept(
        _ message: inout Message, _ packet: PublishPacket, _ origin: PublishOrigin,
        _ session: SessionHandle
    ) {
        services.chargeIfLarge(&message)
        // The outbox lets another node finish the fan-out exactly once, if this one fails.
        if case .session(_, let serial) = origin, packet.qos == .exactlyOnce,
            session.pointee.windows.isStored
        {
            putIntoOutbox(&message, packet, serial: serial, session)
        } else if run.isOpen, !lines.contains(message.publisherHash) {
            // No earlier publish waits, so the plan can be kept for the packets that follow.
            routeRun(&message, origin)
        } else {
            publish(&message, origin)
        }
    }

    /// Handles a PUBLISH that repeats the topic and flags of the previous one. Skips the topic
    /// checks, the authorization and the route lookup.
    func handleRepeated(
        _ packet: PublishPacket, _ header: FixedHeader, _ bytes: RawSpan, _ session: SessionHandle
    ) {
        services.metrics[.publishesIn] &+= 1
        let topic = prefixedTopic(packet, bytes)
        guard let origin = origin(of: packet, topic, session) else { return }
        withMessage(packet, header, topic, bytes, session) { message in
            if lines.contains(message.publisherHash) {
                publish(&message, origin)
            } else if let plan = run.plan, run.changes == routing.changes {
                fanOut(&message, plan, origin)
            } else {
                routeRun(&message, origin)
            }
        }
    }

    /// Whether later packets in this read that match this one can skip the checks.
    private func mayRepeat(_ packet: PublishPacket, _ session: SessionHandle) -> Bool {
        services.tenants[session.pointee.tenant].pointee.settings.publishesPerSecond == 0
            && !(session.pointee.access?.isAsked ?? false)
            && !(packet.qos == .exactlyOnce && session.pointee.windows.isStored)
    }

    /// Returns the origin that waits for the outcome. For QoS 1 and 2 this opens an entry in the
    /// inbound window. Returns nil if there is nothing to publish.
    @inline(__always)
    func origin(
        of packet: PublishPacket, _ topic: UnsafeRawBufferPointer, _ session: SessionHandle
    ) -> PublishOrigin? {
        if packet.qos == .atMostOnce { return PublishOrigin.none }
        guard let serial = openPublish(packet, session) else { return nil }
        if services.tenants.isAnyDebugged { services.recordOpened(packet, topic, session) }
        return .session(session.ref, serial: serial)
    }

    /// The topic, including its two length bytes.
    @inline(__always)
    func prefixedTopic(_ packet: PublishPacket, _ bytes: RawSpan) -> UnsafeRawBufferPointer {
        bytes.withUnsafeBytes {
            UnsafeRawBufferPointer(rebasing: $0[Int(packet.topic.offset) - 2..<packet.topic.end])
        }
    }

    /// Calls `body` with the packet as a message. Forwarded properties that are not contiguous are
    /// first copied into `gathered`. Pass nil for `header` if the packet must not be forwarded
    /// unchanged.
    @inline(__always)
    func withMessage(
        _ packet: PublishPacket, _ header: FixedHeader?, _ topic: UnsafeRawBufferPointer,
        _ bytes: RawSpan, _ session: SessionHandle, _ body: (inout Message) -> Void
    ) {
        let buffer = bytes.borrowedBytes
        var forwarded = UnsafeRawBufferPointer(start: nil, count: 0)
        if packet.forwardedSize > 0 {
            if packet.isForwardedContiguous {
                forwarded = UnsafeRawBufferPointer(rebasing: buffer[packet.forwarded.range])
            } else {
                gathered.removeAll()
                packet.writeForwarded(bytes, into: &gathered)
                forwarded = gathered.bytes
            }
        }
        if publisherNames.session != session { publisherNames = names(of: session) }
        var message = Message(
            topic: topic, forwarded: forwarded,
            payload: UnsafeRawBufferPointer(rebasing: buffer[packet.payload.range]),
            qos: packet.qos, retain: packet.retain, tenant: session.pointee.tenant,
            publisherHash: session.pointee.publisherHash, publishedAt: services.messageTime,
            wallOffset: services.clock.wallOffset,
            expirySeconds: packet.messageExpiry, tenantName: publisherNames.tenant,
            publisher: publisherNames.clientID)
        message.original = .of(packet, header, buffer, session)
        body(&message)
    }

    /// Returns pointers to the tenant name and client id. Both are stable from CONNECT until the
    /// session's cell is freed, so messages need no reference counting for them.
    private func names(of session: SessionHandle) -> PublisherNames {
        PublisherNames(
            session: session,
            tenant: services.tenants.nameBytes(of: session.pointee.tenant),
            clientID: session.pointee.names.clientID)
    }

    // MARK: Checks

    /// Returns the topic, including its length bytes, from the topic name or the alias. Returns nil
    /// if the client was disconnected for an invalid alias.
    private func resolveTopic(
        _ packet: PublishPacket, _ bytes: RawSpan, _ session: SessionHandle
    ) -> UnsafeRawBufferPointer? {
        let named = prefixedTopic(packet, bytes)
        guard packet.topicAlias != 0 else { return named }
        let maximum = Int(session.pointee.agreed.topicAliasMax)
        let alias = Int(packet.topicAlias)
        let cold = services.coldState(session)
        guard alias <= maximum, !packet.topic.isEmpty || !cold.inboundAliases[alias].isEmpty else {
            // An alias that is within the allowed range but was never set is a protocol error
            // [MQTT-3.3.2-7].
            services.disconnect(
                session, alias <= maximum ? .protocolError : .topicAliasInvalid,
                .disconnect(.protocolViolation(statement: "invalid topic alias [MQTT-3.3.2-9]")),
                because: EventCause("the topic alias is unknown or too high", "MaxTopicAlias"))
            return nil
        }
        if !packet.topic.isEmpty {
            cold.inboundAliases.set(alias, to: named)
            return named
        }
        aliasTopic.removeAll()
        aliasTopic.append(cold.inboundAliases[alias])
        return aliasTopic.bytes
    }

    /// Checks a packet with the given topic. Has no effect on the client unless an authorizer is
    /// asked or the rules have just changed.
    @inline(__always)
    func refusal(
        of packet: PublishPacket, _ topic: UnsafeRawBufferPointer, _ bytes: RawSpan,
        _ session: SessionHandle
    ) -> PublishRefusal? {
        let settings = services.tenants[session.pointee.tenant]
        if Int(packet.qos.rawValue) > settings.pointee.settings.maximumQoS {
            return .qosNotSupported
        }
        if packet.retain, !settings.pointee.settings.retainEnabled { return .retainNotSupported }
        if packet.payloadFormat == 1, settings.pointee.settings.payloadFormatValidationEnabled,
            !packet.payloadMatchesFormat(bytes)
        {
            return .payloadFormatInvalid
        }
        if topic.count > 2, topic[2] == 0x24 {
            if ReservedTopics.forbids(topic[2...], clientID: session.pointee.names.clientID) {
                return .topicReserved
            }
            if isDelayed(UnsafeRawBufferPointer(rebasing: topic[2...]), session) {
                return .isDelayed
            }
        }
        if !settings.pointee.settings.topicLimits.allow(topic) { return .topicInvalid }
        return accessChecker.accessRefusal(topic, packet, session)
    }

    /// Responds to a rejected PUBLISH. In MQTT 5.0, QoS 1 and 2 get an acknowledgement with the
    /// reason code. QoS 0, and features that CONNACK announced as unavailable, get DISCONNECT. In
    /// 3.x the connection is closed. A message to a reserved topic can have no receiver, so it is
    /// dropped and the connection stays open even if the protocol cannot report the drop. For a
    /// denied message, the operator chooses; see `DeniedPublish`.
    func refusePublish(
        _ packet: PublishPacket, _ topic: UnsafeRawBufferPointer, _ refusal: PublishRefusal,
        _ session: SessionHandle
    ) {
        if refusal == .awaitsAuthorization { return }
        let name = String(
            decoding: UnsafeRawBufferPointer(rebasing: topic[2...]), as: UTF8.self)
        let qos = Int(packet.qos.rawValue)
        if refusal == .notAuthorized {
            services.report(.pubActionDisallow, session) {
                .access(
                    .pubActionDisallow(
                        topic: name, qos: qos, isWill: false, isRetain: packet.retain))
            }
        }
        let isAccess = refusal == .notAuthorized || refusal == .accessFailed
        dropIncoming(
            isAccess ? .noPubPermission : .invalidTopic, packet, name, session,
            because: refusal.cause)
        let staysConnected =
            refusal == .topicReserved
            || refusal == .notAuthorized && accessChecker.dropsDeniedPublish(session)
        if staysConnected, packet.qos == .atMostOnce { return }
        let announced = refusal == .qosNotSupported || refusal == .retainNotSupported
        let is5 = session.pointee.windows.version == .v5
        if packet.qos != .atMostOnce, is5 && !announced || staysConnected {
            guard let serial = openPublish(packet, session) else { return }
            if services.tenants.isAnyDebugged { services.recordOpened(packet, topic, session) }
            completePublish(serial, is5 ? refusal.reasonCode : .success, session)
            return
        }
        let event: DisconnectEvent =
            switch refusal {
            case .notAuthorized, .accessFailed:
                .noPubPermission(topic: name, qos: qos, retain: packet.retain)
            case .topicInvalid, .topicReserved, .isDelayed, .delayInvalid:
                .invalidTopic(topic: name)
            case .qosNotSupported, .retainNotSupported, .payloadFormatInvalid, .awaitsAuthorization:
                .protocolViolation(statement: "\(refusal)")
            }
        var cause = refusal.cause
        if refusal == .notAuthorized { cause.options.append("authorisation.deniedPublish") }
        services.disconnect(session, refusal.reasonCode, .disconnect(event), because: cause)
    }

    /// Counts and reports, by tenant and reason, an incoming message that is dropped.
    func dropIncoming(
        _ reason: DropReason, _ packet: PublishPacket, _ topic: @autoclosure () -> String,
        _ session: SessionHandle, because cause: @autoclosure () -> EventCause? = nil
    ) {
        let size = Int(packet.payload.count)
        if services.tenants.topics.isActive {
            Array(topic().utf8).withUnsafeBytes {
                services.countTopic($0, bytes: size, session.pointee.tenant, received: 1)
            }
        }
        let kind: EventKind =
            packet.qos == .atMostOnce
            ? .qos0DistError : packet.qos == .atLeastOnce ? .qos1DistError : .qos2DistError
        let qos = packet.qos
        services.countDrop(
            reason, kind: kind, session.pointee.tenant, client: session.pointee.publisherHash
        ) {
            services.record(session, because: cause()) {
                switch qos {
                case .atMostOnce:
                    .publish(.qos0DistError(topic: topic(), size: size, reason: reason.name))
                case .atLeastOnce:
                    .publish(.qos1DistError(topic: topic(), size: size, reason: reason.name))
                case .exactlyOnce:
                    .publish(.qos2DistError(topic: topic(), size: size, reason: reason.name))
                }
            }
        }
    }

    private func exceedsRate(
        _ packet: PublishPacket, _ bytes: RawSpan, _ session: SessionHandle
    ) -> Bool {
        let limit = services.tenants[session.pointee.tenant].pointee.settings.publishesPerSecond
        let cold = services.coldState(session)
        // The packet was counted when it first arrived. It is now being handled again with its
        // verdict.
        if cold.authorization != nil { return false }
        if cold.publishBucket.take(1, TokenRate(perSecond: limit), now: services.now) {
            return false
        }
        discard(packet, bytes, limit, session)
        if session.pointee.windows.version == .v5 {
            services.disconnect(
                session, .messageRateTooHigh, .disconnect(.exceedPubRate(limit: limit)))
        } else {
            // MQTT 3.x cannot report this error. Close the connection without an acknowledgement,
            // so that no message is lost silently.
            services.closeConnection(session, .disconnect(.exceedPubRate(limit: limit)))
        }
        return true
    }

    /// Counts and reports the message that exceeded the rate limit.
    private func discard(
        _ packet: PublishPacket, _ bytes: RawSpan, _ limit: Int, _ session: SessionHandle
    ) {
        let topic = bytes.array(packet.topic)
        services.countDrop(.publishRate, kind: .discard, session.pointee.tenant) {
            services.record(session) {
                .publish(
                    .discard(
                        rateLimit: limit, topic: String(decoding: topic, as: UTF8.self),
                        qos: Int(packet.qos.rawValue)))
            }
        }
    }

    /// Opens the inbound window entry for a QoS 1 or 2 PUBLISH and returns its serial. Returns nil
    /// if there is nothing to publish.
    func openPublish(_ packet: PublishPacket, _ session: SessionHandle) -> UInt32? {
        let limit = session.pointee.receiveLimit
        var resumed = 0
        if session.pointee.windows.isStored, session.pointee.windows.inbound.unreleased.count > 0 {
            guard settleResumed(packet, session) else { return nil }
            resumed = session.pointee.resumedCount
        }
        let verdict = session.pointee.windows.receivePublish(
            packetID: packet.packetID, qos: packet.qos, limit: limit + resumed,
            readAt: LatencyMetrics.stamp(services.now))
        switch verdict {
        case .publish(let serial, let isLast):
            if isLast { pauseAtWindow(session) }
            return serial
        case .respondToRepeat:
            services.sendAcknowledgement(
                .pubrec, session, packetID: packet.packetID, reasonCode: .success)
        case .ignoreRepeat: break
        case .identifierInUse(let serial): refuseIdentifier(serial, session)
        case .exceedsReceiveMaximum:
            services.disconnect(
                session, .receiveMaximumExceeded,
                .disconnect(.exceedReceivingLimit(limit: limit)))
        }
        return nil
    }

    /// Rejects a QoS 1 PUBLISH that reuses the packet identifier of an unfinished QoS 2 exchange.
    /// MQTT 5.0 has a reason code for this. 3.x has none, so the connection is closed.
    private func refuseIdentifier(_ serial: UInt32?, _ session: SessionHandle) {
        services.metrics[.badPackets] &+= 1
        if let serial {
            completePublish(serial, .packetIdentifierInUse, session)
        } else {
            let statement = "packet identifier in use [MQTT-2.3.1-2]"
            services.closeConnection(session, .disconnect(.protocolViolation(statement: statement)))
        }
    }

    // MARK: Outcomes

    /// Reports the outcome of a publish to its origin.
    func finish(_ origin: PublishOrigin, _ outcome: PublishOutcome) {
        switch origin {
        case .none: break
        case .session(let ref, let serial):
            guard let session = services.find(ref) else { return finishClosed(ref, outcome) }
            finishPublish(serial, outcome, session)
        case .batch(let ref, let serial, let count):
            guard let session = services.find(ref) else {
                return finishClosed(ref, count: count, outcome)
            }
            finishPublish(serial, count: count, outcome, session)
        case .outbox(let task): finishOutbox(task, outcome)
        case .group(let task): finishReturn(task, outcome)
        case .admin(let ticket): finishAdmin(ticket, outcome)
        }
    }

    private func finishAdmin(_ ticket: UInt64, _ outcome: PublishOutcome) {
        if let reason = failure(of: outcome) { services.failedBatches.insert(ticket, reason) }
        switch outcome {
        case .success: services.callUp { $0.respondToAdmin(ticket, .published(.delivered)) }
        case .dropped where sendBuffer.versions.active.reportsDroppedPublishes:
            services.callUp { $0.respondToAdmin(ticket, .published(.dropped)) }
        case .noMatchingSubscribers, .dropped:
            services.callUp { $0.respondToAdmin(ticket, .published(.noMatchingSubscribers)) }
        case .refused(.quotaExceeded) where nodeLoad.isDiskFull:
            services.callUp { $0.respondToAdmin(ticket, .refused(.storageFull)) }
        case .queueFull where ConnectorTicket.matches(ticket):
            // A source that retried for an ordinary subscriber would repeat it for all others.
            services.callUp { $0.respondToAdmin(ticket, .published(.delivered)) }
        case .refused, .queueFull:
            services.callUp { $0.respondToAdmin(ticket, .published(.refused(outcome.reasonCode))) }
        case .unknown: services.callUp { $0.respondToAdmin(ticket, .refused(.unknown)) }
        }
    }
}

/// The tenant name and client id of the connection that is being read, as they appear in its
/// messages. Looked up again for each read.
struct PublisherNames {
    var session: SessionHandle?
    var tenant = UnsafeRawBufferPointer(start: nil, count: 0)
    var clientID = UnsafeRawBufferPointer(start: nil, count: 0)
}

extension OriginalFrame {
    /// The packet as received, if it can be forwarded unchanged to receivers of the same variant.
    @inline(__always)
    fileprivate static func of(
        _ packet: PublishPacket, _ header: FixedHeader?, _ buffer: UnsafeRawBufferPointer,
        _ session: SessionHandle
    ) -> OriginalFrame {
        guard let header, packet.isRepeatable, header.isLengthMinimal else { return .none }
        let start = header.body.end &- header.totalSize
        return OriginalFrame(
            bytes: UnsafeRawBufferPointer(rebasing: buffer[start..<header.body.end]),
            variant: FrameCache.variant(
                session.pointee.windows.version, packet.qos, retain: false),
            packetIDOffset: packet.topic.end &- start)
    }
}

extension TopicLimits {
    /// `topic` includes its two length bytes.
    @inline(__always)
    fileprivate func allow(_ topic: UnsafeRawBufferPointer) -> Bool {
        let span = RawSpan(_unsafeBytes: topic)
        let name = ByteRange(offset: 2, count: topic.count - 2)
        do throws(TopicFault) {
            try TopicName.checkLimits(span, name, self)
            return true
        } catch {
            return false
        }
    }
}
