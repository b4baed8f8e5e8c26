import Base
import Inbox
import MQTT
import Policy

/// The reason why a connection ended, as reported by the port.
package enum ConnectionEnd: Sendable {
    case peerClosed
    case failed(String)
    case byUs
    case inputLimit
    /// The TLS or WebSocket layer rejected the client or its data.
    case refused(EventCause)
}

/// Closing connections: DISCONNECT, broken sockets, and session cleanup.
extension ConnectionHandler {
    /// Closes a connection from the broker's side, after its pending output has been sent.
    func closeConnection(
        _ session: SessionHandle, _ event: @autoclosure () -> Event,
        because cause: EventCause? = nil
    ) {
        guard session.pointee.phase != .closing else { return }
        let event = event()
        if session.pointee.phase != .live {
            services.events.refusals.add(
                session, event, because: cause, at: services.wallTime, services.tenants,
                services.port.accessInspector)
        }
        services.report(
            event.kind, session, because: cause,
            isRoutine: session.pointee.isHealthCheck(endedBy: event)
        ) {
            event
        }
        services.raiseDisconnected(session, event, because: cause)
        flapping.countDisconnect(session, event)
        services.sessions.wills[session]?.pointee.recordClose(event.kind)
        leave(session, isForced: event.kind != .byClient)
        services.output.settle(session)
        services.output.tracer?.closing(session, event, cause)
        services.port.close(session.pointee.connection, afterFlush: true)
    }

    /// Handles DISCONNECT from the client.
    func handleDisconnect(_ packet: DisconnectPacket, _ session: SessionHandle) {
        if let seconds = packet.sessionExpiryInterval {
            guard seconds == 0 || session.pointee.agreed.asksForExpiry else {
                services.disconnect(
                    session, .protocolError,
                    .disconnect(.protocolViolation(statement: "session expiry raised from 0")))
                return
            }
            // Ignore the interval if the session is transient. A tenant may force all of its
            // sessions to end with their connection.
            if session.pointee.flags.contains(.hasExpiry) {
                let settings = services.tenants[session.pointee.tenant].pointee.settings
                services.coldState(session).expiryOverride = min(
                    seconds, settings.mqtt5SessionSecondsMax)
            }
        }
        disconnectByClient(packet, session)
    }

    private func disconnectByClient(_ packet: DisconnectPacket, _ session: SessionHandle) {
        // Only reason code 0x00 discards the will. With 0x04 or any error code, the will is
        // published.
        if packet.reasonCode == .normalDisconnection {
            session.pointee.flags.insert(.willDiscarded)
        }
        closeConnection(session, .disconnect(.byClient(withoutDisconnect: false)))
    }

    /// Called when the port has closed the connection. Frees the session's cell.
    func closed(_ index: Int32, _ reason: ConnectionEnd) {
        let session = services.sessions[index]
        if session.pointee.phase != .closing {
            reportLoss(reason, session)
            switch reason {
            case .peerClosed: leave(session, isForced: false)
            case .failed: leave(session, isForced: false, isReset: true)
            case .byUs, .inputLimit, .refused: leave(session, isForced: true)
            }
        }
        services.output.settle(session)
        // Only now do the counters include the read in which the connection ended.
        if session.pointee.connectedAtSeconds != 0 { services.recordClosedConnection(session) }
        services.output.tracer?.forget(session)
        services.metrics[.connectionsClosed] &+= 1
        services.sessions.remove(index)
    }

    private func reportLoss(_ reason: ConnectionEnd, _ session: SessionHandle) {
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
        services.raiseDisconnected(session, event)
        flapping.countDisconnect(session, event)
        services.output.tracer?.closing(session, event, nil)
        func reportRefusal(_ cause: EventCause) {
            services.report(event.kind, session, because: cause) { event }
            guard !isLive else { return }
            services.events.refusals.add(
                session, event, because: cause, at: services.wallTime, services.tenants,
                services.port.accessInspector)
        }
        switch reason {
        case .refused(let cause): reportRefusal(cause)
        case .inputLimit:
            reportRefusal(EventCause("the packet is too large", packetSizeOption(session)))
        case .peerClosed, .failed, .byUs:
            if !isLive, session.pointee.phase != .awaitsConnect {
                let cause = RefusalHistory.abandoned(in: session.pointee.phase)
                services.events.refusals.add(
                    session, event, because: cause, at: services.wallTime, services.tenants,
                    services.port.accessInspector)
            }
            // A connection reset by the client is routine, not a rejection.
            let isRoutine =
                event.kind == .clientChannelError || session.pointee.isHealthCheck(endedBy: event)
            services.report(event.kind, session, isRoutine: isRoutine) { event }
        }
    }

    /// Removes the session from this worker: drops its routes, detaches its persistent session, and
    /// releases its client id and quotas. `isForced` means that Apus has ended the connection.
    ///
    /// The phase changes last, because the steps must know whether the client had its CONNACK.
    private func leave(_ session: SessionHandle, isForced: Bool, isReset: Bool = false) {
        if session.pointee.phase == .live {
            services.metrics[.sessionsLive] &-= 1
            if session.pointee.windows.isStored { services.metrics[.storedSessionsAttached] &-= 1 }
            // A queued message can go back to its group only while the session is a member.
            groupHandler.recordSessionEnd(session)
        }
        services.timers.cancel(session.pointee.timer)
        session.pointee.timer = .none
        accessChecker.leave(session)
        deliverer.direct.withdrawInvitation(session, .closed)
        // This may add an acknowledgement, which `detachCommand` proposes.
        deliverer.abandonDownload(session)
        readProgress.remove(session.ref)
        services.output.stopWatching(session)
        services.largePackets.remove(session.ref)
        if !uploads.isEmpty { uploads.remove(session.ref, services.tenants) }
        services.cleanBackpressure.endDelays(session, &services.timers)
        groupHandler.leaveGroups(session, isForced: isForced)
        // The inbox accepts the unfinished replays only from the owner, so they precede the detach.
        replayer.leave(session)
        // A detach can publish the will, which the connection's own filters must no longer match.
        subscriptionHandler.leave(session)
        let command = session.pointee.flags.contains(.attached) ? detachCommand(session) : nil
        if command != nil || DepartureTask.isNeeded(for: session) {
            router.beginDeparture(
                DepartureTask(session, owner(session), command, isForced: isForced))
        } else if session.pointee.flags.contains(.owned) {
            services.release(services.sessionName(session), session.pointee.ownerEpoch)
        }
        // The detach has read the will, which goes with the charges.
        releaseCharges(of: session, isReset: isReset)
        session.pointee.transition(.closed)
    }

    /// Gives back the memory and the quotas of a connection, and counts what it was never sent.
    @inline(__always)
    private func releaseCharges(of session: SessionHandle, isReset: Bool) {
        let queued = session.pointee.windows.queue.count
        if queued > 0 {
            services.output.memory.recordDequeued(
                queued, bytes: session.pointee.windows.queue.byteCount, session.pointee.tenant)
        }
        services.storageReads.end(session)
        services.input.wakeUps.recordClose(of: session.index, at: services.now)
        // A persistent member's queue holds only leases, which its groups have taken back.
        let unsent =
            services.output.endBacklog(session, isReset: isReset)
            + (session.pointee.windows.isStored ? 0 : queued)
        if unsent > 0 {
            services.countDrop(
                .sessionClosed, kind: .storedDropped, session.pointee.tenant, count: unsent
            ) { services.record(session) { .session(.storedDropped(reason: .sessionClosed)) } }
        }
        session.pointee.cold?.reservation.release(for: session.pointee.tenant, in: services.tenants)
        forgetWill(session)
        let isCompact =
            services.sessions.withOpenSSL.isEmpty
            || services.sessions.withOpenSSL.remove(session.index) == nil
        let tlsBytes = services.port.tlsBytes(
            ofListener: session.pointee.listener, isCompact: isCompact)
        services.tenants.giveBackConnection(session, tlsBytes: tlsBytes)
        if session.pointee.flags.contains(.countedInNodeLimit) {
            nodeLoad.releaseClientSlot()
        }
    }

    /// Proposes the session's last acknowledgements, and returns the command that tells the inbox
    /// that the connection has closed.
    private func detachCommand(_ session: SessionHandle) -> DetachCommand {
        let name = services.sessionName(session)
        let stored = session.pointee.stored
        if let stored, !stored.acknowledgements.isEmpty {
            let command = AcknowledgeCommand(
                tenant: name.tenant,
                items: [
                    AcknowledgeCommand.Item(
                        clientID: name.clientID, ownerEpoch: session.pointee.ownerEpoch,
                        entries: stored.acknowledgements)
                ])
            let isAccepted = services.propose(.inbox, InboxKeys.routingKey(name), .detach) {
                InboxCommand.acknowledge(command).encode(into: &$0)
            }
            if isAccepted { stored.acknowledgements = [] }
        }
        var command = DetachCommand(
            session: name, ownerEpoch: session.pointee.ownerEpoch,
            reason: detachReason(session), expirySeconds: session.pointee.cold?.expiryOverride,
            sentThrough: stored?.sentThrough ?? 0)
        command.isClosedByStop = isClosedByDrain(session)
        // The next CONNACK must not report a session that the client has never had.
        if session.pointee.phase == .subscribing,
            session.pointee.cold?.handshake.pending?.attachment?.isSessionPresent == false
        {
            command.expirySeconds = 0
            command.reason = .discardWill
        }
        if command.reason == .connectionLost, let will = services.sessions.wills[session]?.pointee {
            let tenant = services.tenants[session.pointee.tenant]
            command.postponeWillSeconds = will.postponement(
                keepAlive: session.pointee.keepAlive, isStored: session.pointee.windows.isStored,
                noWillAtShutdown: tenant.pointee.settings.noWillWhenServerShuttingDown)
        }
        let isSearched = command.postponeWillSeconds != 0
        if command.reason == .connectionLost,
            let will = services.sessions.wills[session]?.pointee, will.retain || isSearched
        {
            // A delay that the client has asked for does not hold its will back.
            let isDelayed = command.postponeWillSeconds == 0 && session.pointee.windows.isStored
            let delay = isDelayed ? UInt64(will.delayInterval) : 0
            command.willCause = .closed(at: services.messageTime.advanced(bySeconds: delay))
        }
        return command
    }

    func owner(_ session: SessionHandle) -> OwnerAnnounceMessage {
        OwnerAnnounceMessage(
            session: services.sessionName(session), principal: session.pointee.principal,
            ownerEpoch: session.pointee.ownerEpoch,
            connectionToken: session.token)
    }

    private func isClosedByDrain(_ session: SessionHandle) -> Bool {
        services.draining.isActive
            || services.sessions.wills[session]?.pointee.isClosedByDrain == true
    }

    private func detachReason(_ session: SessionHandle) -> DetachReason {
        if session.pointee.flags.contains(.willDiscarded) { return .discardWill }
        // Before CONNACK no connection was established, so none was lost and the will is discarded.
        // The exception is a persistent session's delayed will. It replaces the will that this
        // attach cancelled, until the next attach cancels it in turn.
        let isDelayed = (services.sessions.wills[session]?.pointee.delayInterval ?? 0) > 0
        if session.pointee.phase != .live, !(isDelayed && session.pointee.windows.isStored) {
            return .discardWill
        }
        if let will = services.sessions.wills.message(of: session), dropIfDenied(will, session) {
            return .discardWill
        }
        let settings = services.tenants[session.pointee.tenant].pointee.settings
        if isClosedByDrain(session), settings.noWillWhenServerShuttingDown == true {
            if let will = services.sessions.wills.message(of: session) {
                dropWill(will, .willSuppressed, session)
            }
            return .discardWill
        }
        return .connectionLost
    }

    /// Drops the will of an ended connection if it may not be published. Returns whether it did.
    private func dropIfDenied(_ will: WillMessage, _ session: SessionHandle) -> Bool {
        let suppression = accessChecker.suppression(ofWillIn: session.pointee.tenant) {
            accessChecker.identity(session)
        }
        let isBanned = services.certificateBan(of: session)?.discardsWills == true
        if let suppression = suppression ?? (isBanned ? .willDiscardedByBan : nil) {
            dropWill(will, .willSuppressed, session, because: suppression)
            return true
        }
        if accessChecker.permitsWill(will, session) { return false }
        refuseWill(will, session)
        return true
    }

    /// Reports and drops a will that its client is no longer authorized to publish.
    func refuseWill(_ will: WillMessage, _ session: SessionHandle) {
        CoverageMark.willRefused.reach()
        let topic = String(decoding: will.topic, as: UTF8.self)
        let qos = Int(will.qos.rawValue)
        services.report(.pubActionDisallow, session) {
            .access(
                .pubActionDisallow(topic: topic, qos: qos, isWill: true, isRetain: will.retain))
        }
        dropWill(will, .noPubPermission, session)
    }

    func dropWill(
        _ will: WillMessage, _ reason: DropReason, _ session: SessionHandle,
        because cause: EventCause? = nil
    ) {
        services.countDrop(reason, kind: .willDistError, session.pointee.tenant) {
            services.record(session, because: cause) {
                .publish(
                    .willDistError(
                        topic: String(decoding: will.topic, as: UTF8.self),
                        qos: Int(will.qos.rawValue), reason: reason.name))
            }
        }
    }
}
