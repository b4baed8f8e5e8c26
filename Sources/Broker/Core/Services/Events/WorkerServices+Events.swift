import Base
import Dist
import Inbox
import MQTT
import NodeAPI
import Policy

/// Per-message events and session life cycle events. Per-message events are always counted, but
/// their records are built only for tenants in debug mode.
extension WorkerServices {
    // MARK: Messages

    /// Records that a message was written to its receiver.
    @inline(__always)
    func recordPushed(_ message: borrowing Message, _ options: Delivery, _ session: SessionHandle) {
        if tenants.topics.inspectsSent {
            countPushes(
                1, options.qos, message.topicName, bytes: message.payload.count,
                session.pointee.tenant)
        } else {
            events.count(options.qos.pushed, session.pointee.tenant)
        }
        if tenants.isAnyDebugged { describePush(message, options, session) }
    }

    /// Counts the copies of a message for its topic, and for its tenant unless it is an event.
    @inline(never)
    func countPushes(
        _ count: Int, _ qos: QoS, _ topic: UnsafeRawBufferPointer, bytes: Int, _ tenant: TenantSlot
    ) {
        if topic.first != UInt8(ascii: "$") || !topic.starts(with: EventTopic.prefix.utf8) {
            events.count(qos.pushed, tenant, by: count)
        }
        if tenants.topics.isActive, count > 0 {
            countTopic(topic, bytes: bytes, tenant, sent: count)
        }
    }

    private func describePush(
        _ message: borrowing Message, _ options: Delivery, _ session: SessionHandle
    ) {
        let topic = message.topicText
        let filter = filters.matchedFilter(message.topicName, session)
        let size = message.payload.count
        let packetID = Int(options.packetID)
        describe(options.qos.pushed, session) {
            switch options.qos {
            case .atMostOnce: .push(.qos0Pushed(topic: topic, filter: filter, size: size))
            case .atLeastOnce:
                .push(
                    .qos1Pushed(
                        packetID: packetID, isDup: options.dup, topic: topic, filter: filter,
                        size: size))
            case .exactlyOnce:
                .push(
                    .qos2Pushed(
                        packetID: packetID, isDup: options.dup, topic: topic, filter: filter,
                        size: size))
            }
        }
    }

    /// Builds the record of an event that has already been counted.
    private func describe(_ kind: EventKind, _ session: SessionHandle, _ event: () -> Event) {
        events.describe(kind, debugMode: tenants.isDebugged(session.pointee.tenant)) {
            record(session, event)
        }
    }

    private func describe(
        _ kind: EventKind, _ tenant: TenantSlot, _ publisher: UnsafeRawBufferPointer,
        _ event: () -> Event
    ) {
        events.describe(kind, debugMode: tenants.isDebugged(tenant)) {
            record(tenant, [UInt8](publisher), event)
        }
    }

    /// Records that the client has confirmed or rejected a QoS 1 or 2 message.
    func recordConfirmed(
        _ type: PacketType, _ packetID: UInt16, isRefused: Bool, _ session: SessionHandle
    ) {
        let kind: EventKind = type == .puback ? .qos1Confirmed : .qos2Confirmed
        events.count(kind, session.pointee.tenant)
        guard tenants.isAnyDebugged else { return }
        let number = Int(packetID)
        describe(kind, session) {
            type == .puback
                ? .push(.qos1Confirmed(packetID: number, delivered: !isRefused))
                : .push(.qos2Confirmed(packetID: number, delivered: !isRefused))
        }
    }

    /// Records that a PUBREC was received.
    func recordPubrec(_ packetID: UInt16, _ session: SessionHandle) {
        events.count(.qos2Received, session.pointee.tenant)
        guard tenants.isAnyDebugged else { return }
        describe(.qos2Received, session) { .push(.qos2Received(packetID: Int(packetID))) }
    }

    /// Records that a message's receivers have been determined.
    @inline(__always)
    func recordDisted(_ message: inout Message, _ plan: RoutePlan, _ origin: PublishOrigin) {
        if tenants.isAnyObserved { describeDist(&message, plan) }
        if case .admin(let ticket) = origin { return countAdminDisted(&message, ticket) }
        events.count(.disted, message.tenant)
        if tenants.topics.isActive {
            countTopic(message.topicName, bytes: message.payload.count, message.tenant, received: 1)
        }
    }

    /// What Apus publishes by itself is no usage of the tenant: events, statistics, and the
    /// messages of sinks and sources.
    @inline(never)
    private func countAdminDisted(_ message: inout Message, _ ticket: UInt64) {
        let isOwnTopic = ReservedTopics.isBrokerStatistic(message.topicName)
        if !isOwnTopic, !ConnectorTicket.matches(ticket) { events.count(.disted, message.tenant) }
        if tenants.topics.isActive, !(isOwnTopic && message.retain) {
            countTopic(message.topicName, bytes: message.payload.count, message.tenant, received: 1)
        }
    }

    @inline(never)
    private func describeDist(_ message: inout Message, _ plan: RoutePlan) {
        guard tenants.isObserved(message.tenant) else { return }
        output.tracer?.routed(message)
        guard tenants.isAnyDebugged else { return }
        if message.retain, ReservedTopics.isBrokerStatistic(message.topicName) { return }
        let topic = message.topicText
        let fanout =
            plan.ownTokens.count + plan.otherTokens.count + plan.stored.count + plan.groups.count
        describe(.disted, message.tenant, message.publisher) {
            .dist(.disted(topic: topic, messages: 1, fanout: fanout))
        }
    }

    /// Records that a receiver group has a message. A receiver group is the sessions of this worker
    /// or the inboxes of one range.
    @inline(__always)
    func recordDelivered(_ tenant: TenantSlot, _ count: Int) {
        events.count(.delivered, tenant)
        if tenants.isAnyDebugged { describeDelivery(tenant, count) }
    }

    private func describeDelivery(_ tenant: TenantSlot, _ count: Int) {
        let receiver = "loop \(address.worker.rawValue) of node \(address.node.rawValue)"
        describe(.delivered, tenant, UnsafeRawBufferPointer(start: nil, count: 0)) {
            .dist(.delivered(receiver: receiver, messages: count))
        }
    }

    /// Records that a negative PUBACK or PUBREC was sent.
    @inline(never)
    private func recordRefused(_ entry: InboundWindow.Entry, _ session: SessionHandle) {
        let code = entry.reasonCode
        // `refusePublish` has already logged these codes, together with the topic.
        let isLogged = [.notAuthorized, .topicNameInvalid, .payloadFormatInvalid].contains(code)
        let cause =
            code == .packetIdentifierInUse
            ? EventCause("the packet identifier is in use")
            : publishFailureCause(code, session.pointee.tenant)
        report(.publishRefused, session, because: cause, isRoutine: isLogged) {
            .publish(.publishRefused(packetID: Int(entry.packetID), code: code.logText))
        }
    }

    /// Remembers the topic and size of a publish until it is acknowledged. Applies only to tenants
    /// in debug mode. The receive maximum bounds the number of entries.
    func recordOpened(
        _ packet: PublishPacket, _ topic: UnsafeRawBufferPointer, _ session: SessionHandle
    ) {
        guard tenants.isDebugged(session.pointee.tenant) else { return }
        coldState(session).openPublishes[packet.packetID] = (
            String(decoding: UnsafeRawBufferPointer(rebasing: topic[2...]), as: UTF8.self),
            Int(packet.payload.count)
        )
    }

    /// Records that a PUBACK or PUBREC was sent.
    @inline(__always)
    func recordAcknowledged(_ entry: InboundWindow.Entry, _ session: SessionHandle) {
        events.count(entry.qos == .atLeastOnce ? .pubAcked : .pubReced, session.pointee.tenant)
        if entry.reasonCode.isFailure { recordRefused(entry, session) }
        if tenants.isAnyDebugged { describeAcknowledged(entry, session) }
    }

    private func describeAcknowledged(_ entry: InboundWindow.Entry, _ session: SessionHandle) {
        let publish = session.pointee.cold?.openPublishes.removeValue(forKey: entry.packetID)
        let packetID = Int(entry.packetID)
        let topic = publish?.topic ?? ""
        let size = publish?.size ?? 0
        if entry.qos == .atLeastOnce {
            describe(.pubAcked, session) {
                .publish(.pubAcked(packetID: packetID, topic: topic, size: size))
            }
        } else {
            describe(.pubReced, session) {
                .publish(.pubReced(packetID: packetID, topic: topic, size: size))
            }
        }
    }

    // MARK: Session life cycle

    func recordSessionStart(_ session: SessionHandle) {
        let isStored = session.pointee.windows.isStored
        report(.mqttSessionStart, session) {
            .session(.sessionStart(sessionID: session.pointee.eventID, isStored: isStored))
        }
    }

    /// Reports the client's publishes whose PUBACK or PUBREC will never be sent.
    func dropAcknowledgements(_ session: SessionHandle) {
        for position in 0..<session.pointee.windows.inbound.waitingCount {
            let entry = session.pointee.windows.inbound.waiting(at: position)
            let packetID = Int(entry.packetID)
            let topic = session.pointee.cold?.openPublishes[entry.packetID]?.topic ?? ""
            if entry.qos == .atLeastOnce {
                report(.pubAckDropped, session) {
                    .publish(.pubAckDropped(packetID: packetID, topic: topic))
                }
            } else {
                report(.pubRecDropped, session) {
                    .publish(.pubRecDropped(packetID: packetID, topic: topic))
                }
            }
        }
    }

    /// Counts as dropped the messages that were sent to a transient session and whose receipt will
    /// never be confirmed. Those of a group go to another member, or are counted by its queue.
    func reportUnconfirmed(_ session: SessionHandle) {
        let open = session.pointee.windows.outbound.base..<session.pointee.windows.outbound.next
        // A client that sent a normal DISCONNECT has chosen to abandon these messages.
        let isRoutine = session.pointee.flags.contains(.willDiscarded)
        for sequence in open {
            let packetID = Int(OutboundWindow.packetID(of: sequence))
            let phase = session.pointee.windows.outbound.phase(of: sequence)
            guard phase == .awaitsPuback || phase == .awaitsPubrec else { continue }
            let event = Event.push(
                phase == .awaitsPuback
                    ? .qos1PushError(
                        packetID: packetID, reason: "the connection ended before PUBACK")
                    : .qos2PushError(
                        packetID: packetID, reason: "the connection ended before PUBREC"))
            if session.pointee.cold?.share?.isKept(sequence) == true {
                report(event.kind, session, isRoutine: isRoutine) { event }
            } else {
                countDrop(
                    .sessionClosed, kind: event.kind, session.pointee.tenant,
                    client: session.pointee.publisherHash, isRoutine: isRoutine
                ) { record(session) { event } }
            }
        }
    }

    // MARK: Slow clients

    /// Reports a slow consumer. The report is not repeated until the client has caught up.
    func reportSlowConsumer(_ session: SessionHandle) {
        guard !session.pointee.flags.contains(.slow) else { return }
        session.pointee.flags.insert(.slow)
        let count = session.pointee.windows.queue.count
        let bytes = session.pointee.windows.queue.byteCount
        report(.slowConsumer, session) {
            .session(.slowConsumer(queuedMessages: count, queuedBytes: bytes))
        }
    }

    func reportNearlyFull(_ session: SessionHandle) {
        session.pointee.flags.insert(.reportedNearlyFull)
        let count = session.pointee.windows.queue.count
        report(.queueNearlyFull, session) { .session(.queueNearlyFull(queuedMessages: count)) }
    }

    /// Allows the two reports above again.
    @inline(__always)
    func recordCaughtUp(_ session: SessionHandle) {
        session.pointee.flags.subtract([.slow, .reportedNearlyFull])
    }

    /// Counts one message dropped because of a full queue. The total is reported at the end of the
    /// turn.
    func recordOverflow(_ session: SessionHandle, isOldest: Bool) {
        reportSlowConsumer(session)
        events.recordOverflow(session.ref, coldState(session), isOldest: isOldest)
    }

    func reportOverflows() {
        guard events.hasOverflows else { return }
        for ref in events.takeOverflowing() {
            withSession(ref) { session in
                guard let cold = session.pointee.cold else { return }
                let (count, isOldest) = cold.overflow.take()
                // `drop` has already logged each of these messages.
                report(.overflowed, session, isRoutine: true) {
                    .session(.overflowed(isOldest: isOldest, dropCount: count))
                }
            }
        }
    }

    /// Records that the client's socket accepts no more output for now.
    func recordStalled(_ session: SessionHandle) {
        OutputWriter.markFull(session)
        let bytes = output.unsentCount(session)
        let excess = bytes - WorkerLimits.outputHighWatermark
        if excess > largeBytesMin {
            coldState(session).outputAllowance = UInt32(clamping: 2 * excess)
        }
        let unconfirmed = session.pointee.windows.outbound.inFlight
        report(.subStalled, session) {
            .packet(.subStalled(queuedBytes: bytes, unconfirmedCount: unconfirmed))
        }
    }

    // MARK: Routes

    /// Reports the outcome of one filter of a SUBSCRIBE or UNSUBSCRIBE.
    func reportRoute(_ task: SubscribeTask, _ position: Int, _ session: SessionHandle) {
        let code = task.entries[position].code
        // Most of these events are only counted, so their texts are built on demand.
        var filter: String { String(decoding: task.entries[position].filter, as: UTF8.self) }
        var receiver: String { String(decoding: session.pointee.clientID, as: UTF8.self) }
        var reason: String { "\(code)" }
        switch (task.isSubscribe, code.isFailure) {
        case (true, false):
            report(.matched, session) { .dist(.matched(filter: filter, receiver: receiver)) }
        case (true, true):
            report(.matchError, session) {
                .dist(.matchError(filter: filter, receiver: receiver, reason: reason))
            }
        case (false, false):
            report(.unmatched, session) { .dist(.unmatched(filter: filter, receiver: receiver)) }
        case (false, true):
            report(.unmatchError, session) {
                .dist(.unmatchError(filter: filter, receiver: receiver, reason: reason))
            }
        }
    }

    // MARK: Node events

    /// Reports changed tenant settings. Only the first worker of the node does this.
    @inline(__always)
    func reportChangedSettings() {
        if address.worker == WorkerIndex(0), tenants.hasSettingChanges { reportSettingChanges() }
    }

    @inline(never)
    private func reportSettingChanges() {
        for change in tenants.takeSettingChanges() {
            let tenant = tenants.register(change.tenant) ?? TenantSlot(0)
            events.report(.settingsChanged, tenant) {
                EventRecord(
                    milliseconds: wallTime.milliseconds, tenant: change.tenant.text, subject: nil,
                    event: .node(.settingsChanged(settings: change.settings)))
            }
        }
    }

    /// The only way to drop a message that is addressed to a client. Counts the drop by tenant and
    /// reason, and emits an event if a sink wants it.
    func drop(
        _ reason: DropReason, _ message: borrowing Message, _ session: SessionHandle,
        because cause: @autoclosure () -> EventCause? = nil
    ) {
        let name = message.topicName
        let size = message.payload.count
        let qos = message.qos
        let kind: EventKind =
            qos == .atMostOnce
            ? .qos0Dropped : qos == .atLeastOnce ? .qos1Dropped : .qos2Dropped
        // A mosquitto ACL allows broad subscriptions and filters their messages at delivery, so
        // such a drop is routine.
        let isRoutine =
            reason == .noSubPermission && session.pointee.access?.permissions?.format == .mosquitto
        countDrop(
            reason, kind: kind, session.pointee.tenant, client: session.pointee.publisherHash,
            isRoutine: isRoutine
        ) {
            let topic = String(decoding: name, as: UTF8.self)
            let filter = filters.matchedFilter(name, session)
            return record(session, because: cause()) {
                switch qos {
                case .atMostOnce:
                    .push(.qos0Dropped(topic: topic, filter: filter, size: size, reason: reason))
                case .atLeastOnce:
                    .push(.qos1Dropped(topic: topic, filter: filter, size: size, reason: reason))
                case .exactlyOnce:
                    .push(.qos2Dropped(topic: topic, filter: filter, size: size, reason: reason))
                }
            }
        }
    }

    /// Counts a message that the receiver acknowledged with a failure code. The message is not
    /// redelivered to another receiver. `block` is its record, if this worker has kept that.
    func countRefused(_ qos: QoS, _ block: SharedBlock?, _ session: SessionHandle) {
        let reason = DropReason.receiverRefused
        let isAtLeastOnce = qos == .atLeastOnce
        let topic =
            block.map {
                let message = Message(record: $0.bytes, tenant: session.pointee.tenant)
                return String(decoding: message.topicName, as: UTF8.self)
            } ?? ""
        countDrop(
            reason, kind: isAtLeastOnce ? .qos1Dropped : .qos2Dropped, session.pointee.tenant
        ) {
            record(session) {
                .push(
                    isAtLeastOnce
                        ? .qos1Dropped(topic: topic, filter: "", size: 0, reason: reason)
                        : .qos2Dropped(topic: topic, filter: "", size: 0, reason: reason))
            }
        }
    }
}

extension QoS {
    /// The event kind for a message with this QoS that was written to its receiver.
    @inline(__always)
    var pushed: EventKind {
        switch self {
        case .atMostOnce: .qos0Pushed
        case .atLeastOnce: .qos1Pushed
        case .exactlyOnce: .qos2Pushed
        }
    }
}
