import Base
import Inbox
import MQTT
import Policy

/// Why a connection ended, as its port says.
package enum ConnectionEnd: Sendable {
    case peerClosed
    case failed(String)
    case byUs
    case inputLimit
    /// The TLS or WebSocket layer has refused the client, or what it sent.
    case refused(EventCause)
}

/// The end of connections: DISCONNECT, a socket that broke, and what a session leaves behind.
extension Worker {
    /// Ends a connection from our side, once what was written to it has been sent.
    func end(
        _ session: UnsafeMutablePointer<Session>, _ index: Int32, _ event: @autoclosure () -> Event,
        because cause: EventCause? = nil
    ) {
        guard session.pointee.phase != .closing else { return }
        let event = event()
        report(event.kind, session, because: cause, isRoutine: isHealthCheck(session, event)) {
            event
        }
        leave(session, index)
        settle(session)
        port.close(session.pointee.connection, afterFlush: true)
    }

    /// DISCONNECT of the client.
    func handleDisconnect(
        _ packet: DisconnectPacket, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        if let seconds = packet.sessionExpiryInterval {
            guard seconds == 0 || session.pointee.agreed.asksForExpiry else {
                disconnect(
                    session, index, .protocolError,
                    .disconnect(.protocolViolation(statement: "session expiry raised from 0")))
                return
            }
            // A tenant may let every session end with its connection: this one does.
            if let cold = session.pointee.cold, cold.expirySeconds > 0 {
                let settings = tenants[session.pointee.tenant].pointee.settings
                cold.expiryOverride = min(seconds, settings.mqtt5SessionSecondsMax)
            }
        }
        disconnectByClient(packet, session, index)
    }

    private func disconnectByClient(
        _ packet: DisconnectPacket, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        // Only 0x00 discards the will: with 0x04 and with every error it is published.
        if packet.reasonCode == .normalDisconnection {
            session.pointee.flags.insert(.willDiscarded)
        }
        end(session, index, .disconnect(.byClient(withoutDisconnect: false)))
    }

    /// The port has closed the connection; its cell is freed.
    package func closed(_ index: Int32, _ reason: ConnectionEnd) {
        let session = sessions[pointer: index]
        if session.pointee.phase != .closing {
            reportLoss(reason, session)
            leave(session, index)
        }
        settle(session)
        metrics.connectionsClosed &+= 1
        liveGenerations[Int(index)] = 0
        nameBytes -= session.pointee.names.byteCount
        if session.pointee.cold != nil { coldStateCount -= 1 }
        sessions.remove(index)
    }

    private func reportLoss(
        _ reason: ConnectionEnd, _ session: UnsafeMutablePointer<Session>
    ) {
        let isLive = session.pointee.phase == .live
        let event: Event =
            switch reason {
            case .peerClosed:
                isLive
                    ? .disconnect(.byClient(withoutDisconnect: true))
                    : .channel(.channelError(cause: "closed by the client"))
            case .failed(let cause):
                isLive
                    ? .disconnect(.clientChannelError(cause: cause))
                    : .channel(.channelError(cause: cause))
            case .byUs: isLive ? .disconnect(.byServer) : .channel(.channelError(cause: "closed"))
            case .inputLimit:
                isLive
                    ? .disconnect(.badPacket(cause: "input buffer limit exceeded"))
                    : .channel(.protocolError(statement: "input buffer limit exceeded"))
            case .refused(let cause):
                isLive
                    ? .disconnect(.clientChannelError(cause: cause.text))
                    : .channel(.channelError(cause: cause.text))
            }
        switch reason {
        case .refused(let cause): report(event.kind, session, because: cause) { event }
        case .inputLimit:
            let cause = EventCause("the packet is too large", packetSizeOption(session))
            report(event.kind, session, because: cause) { event }
        case .peerClosed, .failed, .byUs:
            // A socket that the client resets is no refusal.
            let isRoutine = event.kind == .clientChannelError || isHealthCheck(session, event)
            report(event.kind, session, isRoutine: isRoutine) { event }
        }
    }

    /// A connection that was opened and then closed, reset or abandoned without an MQTT byte.
    private func isHealthCheck(_ session: UnsafeMutablePointer<Session>, _ event: Event) -> Bool {
        guard session.pointee.phase == .awaitsConnect, session.pointee.cold?.hasSentBytes != true
        else { return false }
        return [.channelError, .connectTimeout, .byServer].contains(event.kind)
    }

    /// Takes the session off this worker: routes, stored session, ownership, quotas.
    private func leave(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        if session.pointee.phase == .live {
            metrics.sessionsLive &-= 1
            if session.pointee.machine.isStored { metrics.storedLive &-= 1 }
            recordLeaving(session)
        }
        timers.cancel(session.pointee.timer)
        session.pointee.timer = .none
        endWriteWatch(session)
        if !largePackets.isEmpty { largePackets.remove(ref(session, index)) }
        endDelays(session, index)
        leaveGroups(session, index)
        dropReplays(session)
        for slot in session.pointee.filters.array { dropFilter(slot, session, index) }
        session.pointee.filters.removeAll()
        if session.pointee.flags.contains(.attached) {
            detach(session, index)
        } else if session.pointee.flags.contains(.owned) {
            freeClientID(of: owner(session, index))
        }
        let unsent = session.pointee.machine.queue.count
        if unsent > 0 {
            events.drop(
                .sessionClosed, kind: .storedDropped, session.pointee.tenant, count: unsent
            ) { record(session) { .session(.storedDropped(reason: .sessionClosed)) } }
        }
        giveBackQuotas(session)
        if session.pointee.flags.contains(.countedInNodeLimit) { nodeLoad.giveBackSeat() }
        session.pointee.phase = .closing
    }

    /// Tells the inbox that the connection has gone. Until it knows, the client id is not free: the
    /// next connection would find the session, and the will, as if nothing had been said.
    private func detach(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        let name = sessionName(session)
        let stored = session.pointee.cold?.stored
        if let stored, !stored.acknowledgements.isEmpty {
            let command = AcknowledgeCommand(
                tenant: name.tenant,
                items: [
                    AcknowledgeCommand.Item(
                        clientID: name.clientID, ownerEpoch: session.pointee.ownerEpoch,
                        entries: stored.acknowledgements)
                ])
            propose(.inbox, InboxKeys.routingKey(name), .detach) {
                InboxCommand.acknowledge(command).encode(into: &$0)
            }
        }
        var command = DetachCommand(
            session: name, ownerEpoch: session.pointee.ownerEpoch,
            reason: detachReason(session), expirySeconds: session.pointee.cold?.expiryOverride,
            sentThrough: stored?.sentThrough ?? 0)
        if command.reason == .connectionLost {
            command.postponeWillSeconds = willPostponement(session)
        }
        let task = DepartureTask(owner: owner(session, index), command: command)
        departing[task.owner.connectionToken] = task.owner
        if waitingPublishers[session.pointee.publisherHash] == nil { return depart(task) }
        waitingPublishers[session.pointee.publisherHash]?.departures.append(task)
    }

    func depart(_ task: DepartureTask) {
        let key = InboxKeys.routingKey(task.command.session)
        let isAccepted = propose(.inbox, key, .departure(task)) {
            InboxCommand.detach(task.command).encode(into: &$0)
        }
        if !isAccepted { departed(task, isDone: false) }
    }

    /// Tried until the inbox has answered, or nobody would ever publish the will and let the
    /// session expire. If it had known already, the owner epoch tells it.
    func departed(_ task: DepartureTask, isDone: Bool) {
        if isDone || !isRetried(.departure(task)) { freeClientID(of: task.owner) }
    }

    func owner(_ session: UnsafeMutablePointer<Session>, _ index: Int32) -> OwnerAnnounceMessage {
        OwnerAnnounceMessage(
            session: sessionName(session), principal: session.pointee.principal,
            ownerEpoch: session.pointee.ownerEpoch,
            connectionToken: connectionToken(session, index))
    }

    private func detachReason(_ session: UnsafeMutablePointer<Session>) -> DetachReason {
        if session.pointee.flags.contains(.willDiscarded) { return .discardWill }
        // Without CONNACK there was no connection that could be lost. But a stored session's
        // delayed will stands for the one that the attach has cancelled, until the next cancels it.
        let isDelayed = session.pointee.cold?.will.map { $0.delayInterval > 0 } ?? false
        if session.pointee.phase == .attaching, !(isDelayed && session.pointee.machine.isStored) {
            return .discardWill
        }
        if let will = session.pointee.cold?.will, !permitsWill(will, session) {
            refuseWill(will, session)
            return .discardWill
        }
        let settings = tenants[session.pointee.tenant].pointee.settings
        if isDraining || isOutOfService, settings.noWillWhenServerShuttingDown == true {
            if let will = session.pointee.cold?.will { dropWill(will, .willSuppressed, session) }
            return .discardWill
        }
        return .connectionLost
    }

    /// Seconds for which the will waits because this node sends its client away; 0 if it does not.
    private func willPostponement(_ session: UnsafeMutablePointer<Session>) -> UInt16 {
        guard let cold = session.pointee.cold, cold.isSentAway, cold.will != nil,
            tenants[session.pointee.tenant].pointee.settings.noWillWhenServerShuttingDown == nil
        else { return 0 }
        // Such a client cannot be recognised when it returns, and a late will would then be wrong.
        if cold.hasAssignedID, !session.pointee.machine.isStored { return 0 }
        let bounds = WorkerLimits.postponedWillSeconds
        guard session.pointee.keepAlive > 0 else { return bounds.upperBound }
        let seconds = UInt16(clamping: Int(session.pointee.keepAlive) * 3 / 2)
        return min(max(seconds, bounds.lowerBound), bounds.upperBound)
    }

    /// A will that its owner may no longer publish.
    private func refuseWill(_ will: WillMessage, _ session: UnsafeMutablePointer<Session>) {
        let topic = String(decoding: will.topic, as: UTF8.self)
        let qos = Int(will.qos.rawValue)
        report(.pubActionDisallow, session) {
            .access(
                .pubActionDisallow(topic: topic, qos: qos, isWill: true, isRetain: will.retain))
        }
        dropWill(will, .noPubPermission, session)
    }

    func dropWill(
        _ will: WillMessage, _ reason: DropReason, _ session: UnsafeMutablePointer<Session>
    ) {
        events.drop(reason, kind: .willDistError, session.pointee.tenant) {
            record(session) {
                .publish(
                    .willDistError(
                        topic: String(decoding: will.topic, as: UTF8.self),
                        qos: Int(will.qos.rawValue), reason: reason.name))
            }
        }
    }

    /// Clients whose queue overflowed under the policy that ends them.
    func endSlowConsumers() {
        guard !slowConsumers.isEmpty else { return }
        for ref in slowConsumers {
            withSession(ref) { disconnectSlowConsumer(.queueFull, $0, $1) }
        }
        slowConsumers.removeAll(keepingCapacity: true)
    }
}
