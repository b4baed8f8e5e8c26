import Base
import Inbox
import MQTT
import Policy

/// QoS 1 and 2 acknowledgements: those received from the client and those that the broker sends.
extension ConnectionHandler {
    /// Call it before the client's acknowledgements change its window.
    @inline(__always)
    func recordWindow(_ session: SessionHandle) {
        services.input.wakeUps.recordWindow(
            of: session.index, open: session.pointee.windows.openCount,
            limit: session.pointee.windows.receiveMaximum, at: services.now)
    }

    func handleAcknowledgement(_ type: PacketType, _ packet: AckPacket, _ session: SessionHandle) {
        let packetID = packet.packetID
        if type == .pubrel {
            handlePubrel(packetID, session)
            return
        }
        if type == .puback, session.pointee.windows.isStored,
            finishLeased(packetID, isRefused: packet.reasonCode.isFailure, session)
        {
            sendQueued(session)
            return
        }
        let verdict =
            type == .puback
            ? session.pointee.windows.receivePuback(
                packetID: packetID, reasonCode: packet.reasonCode)
            : type == .pubrec
                ? session.pointee.windows.receivePubrec(
                    packetID: packetID, reasonCode: packet.reasonCode)
                : session.pointee.windows.receivePubcomp(packetID: packetID)
        switch verdict {
        case .finished(let sequence, let isRefused):
            session.pointee.windows.recordFinished(1, now: services.now)
            services.recordConfirmed(type, packetID, isRefused: isRefused, session)
            var wasLeased = false
            if session.pointee.windows.isStored {
                deliverer.acknowledgeStored(
                    sequence, type == .puback ? .puback : .finished, session)
            } else if let share = session.pointee.cold?.share {
                wasLeased = groupHandler.finishFlight(
                    sequence, isRefused: isRefused, share, session)
            }
            if isRefused, !wasLeased {
                services.countRefused(type == .puback ? .atLeastOnce : .exactlyOnce, nil, session)
            }
            sendQueued(session)
        case .release(let sequence):
            if let share = session.pointee.cold?.share {
                groupHandler.finishFlight(sequence, share, session)
            }
            services.recordPubrec(packetID, session)
            services.sendAcknowledgement(
                .pubrel, session, packetID: OutboundWindow.packetID(of: sequence),
                reasonCode: .success)
        case .commitReceived(let sequence):
            services.recordPubrec(packetID, session)
            deliverer.acknowledgeStored(sequence, .received, session)
        case .releaseUnknown:
            deliverer.acknowledgeEarlier(packetID: packetID, session)
            services.sendAcknowledgement(
                .pubrel, session, packetID: packetID, reasonCode: .packetIdentifierNotFound)
        case .ignore: services.metrics[.strayAcknowledgements] &+= 1
        case .wrongKind:
            services.disconnect(
                session, .protocolError,
                .disconnect(.protocolViolation(statement: "\(type) does not match the QoS")))
        }
    }

    /// Returns false if the PUBACK is for an entry of the session's own queue.
    private func finishLeased(_ packetID: UInt16, isRefused: Bool, _ session: SessionHandle) -> Bool
    {
        guard InboxLimits.leasedPacketIDs.contains(packetID) else { return false }
        if groupHandler.finishLeased(packetID, isRefused: isRefused, session) { return true }
        guard let stored = session.pointee.stored,
            deliverer.direct.acknowledge(packetID, stored, session)
        else { return false }
        services.recordConfirmed(.puback, packetID, isRefused: isRefused, session)
        if isRefused { services.countRefused(.atLeastOnce, nil, session) }
        return true
    }

    private func handlePubrel(_ packetID: UInt16, _ session: SessionHandle) {
        if session.pointee.windows.releaseInbound(packetID), session.pointee.windows.isStored {
            router.releaseStored(packetID, session)
        } else {
            // An unknown ID is that of a client that has missed its PUBCOMP. The standard allows
            // 0x92, but libraries then report a delivered message as failed [MQTT-4.3.3-11].
            services.sendAcknowledgement(
                .pubcomp, session, packetID: packetID, reasonCode: .success)
        }
    }

    /// Sends queued messages of a transient session, as far as the send window and the socket
    /// allow.
    func sendQueued(_ session: SessionHandle) {
        guard session.pointee.phase != .subscribing else { return }
        let queuedBefore = session.pointee.windows.queue.count
        defer {
            if session.pointee.flags.contains(.delaysPublishers) {
                services.cleanBackpressure.recordDequeued(
                    queuedBefore - session.pointee.windows.queue.count, session, &services.timers)
            }
            subscriptionHandler.resumeReplays(session)
        }
        // With a window of one, a busy queue would never let a group's isolated message pass.
        if let stored = session.pointee.stored, stored.hasWaiting,
            session.pointee.windows.queue.isEmpty
                || session.pointee.cold?.share?.isolationTicks ?? 0 == 0
        {
            deliverer.sendWaiting(stored, session)
            guard stored.waiting.isEmpty else { return }
        }
        while !session.pointee.windows.queue.isEmpty {
            guard groupHandler.deliverOldestQueued(session) else { return }
        }
        if !session.pointee.flags.contains(.outputFull) {
            services.recordCaughtUp(session)
        }
        if let share = session.pointee.cold?.share, !share.workersNotifiedBusy.isEmpty,
            router.acceptsAssignedMessages(session)
        {
            router.announceRoom(share)
        }
    }
}
