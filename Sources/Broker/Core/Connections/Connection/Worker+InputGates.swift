import Base
import MQTT
import Policy

/// Delays the packets that must wait. See `Uploads`, `LargePacketGate` and `PacketOrder`.
extension Worker {
    /// Whether a large message may start on its way into the ranges, behind this worker's others.
    func mayStartLarge(_ size: Int, behind ahead: Int) -> Bool {
        (ahead == 0 || ahead + size <= LargePacketGate.bytesMax(limits, workers: host.workers))
            && port.takeLargeTurn(size: size)
    }

    /// Whether the worker may keep reading a large packet, or handle it once it is complete. If
    /// not, the connection is paused.
    @inline(never)
    func admitLargePacket(size: Int, received: Int, _ session: SessionHandle) -> Bool {
        guard session.pointee.phase == .live else { return true }
        let isReady =
            received == size
            && (size <= LargePacketGate.smallBytesMax
                || largePackets.admit(session, size: size, now: now, fits: mayStartLarge))
        if isReady {
            if !uploads.isEmpty { uploads.remove(session.ref, tenants) }
            return true
        }
        let isCharged = uploads.admit(
            session, size: size, received: received, tenants, limits, now: now)
        return isCharged && received < size || !beginYield(session, for: .largePacket)
    }

    /// Whether a SUBSCRIBE or UNSUBSCRIBE must wait for earlier publishes of its connection, or
    /// for its tenant's other subscription changes. If so, the connection is paused.
    @inline(never)
    func delaysSubscriptionChange(_ session: SessionHandle) -> Bool {
        let tenant = session.pointee.tenant
        if session.pointee.phase == .live, !subscribing.hasRoom(tenant),
            beginYield(session, for: .subscriptionChange)
        {
            subscribing.wait(.packet(session.ref), of: tenant, now: now)
            return true
        }
        guard hasUnroutedPublishes(session.pointee.publisherHash),
            beginYield(session, for: .subscriptionChange)
        else {
            return false
        }
        packetOrder.wait(session.ref)
        return true
    }

    /// Resumes the connections that no longer need to wait. Called at the end of each turn.
    func reviewInputGates() {
        if packetOrder.hasWaiting { resumeOrderedInput() }
        if connecting.hasWaiters { resumeConnects() }
        var left = WorkerLimits.windowResumedPerTurn
        while subscribing.hasWaiters, left > 0, let next = subscribing.next(now: now) {
            switch next {
            case .packet(let ref):
                left -= 1
                withSession(ref) { session in resumeInput(session, from: .subscriptionChange) }
            case .removal(let vacated): if !removeRoute(vacated) { left -= 1 }
            }
        }
        if !largePackets.isEmpty || now >= largePackets.nextReview { reviewLargePackets() }
        if now >= uploads.nextReview { reviewUploads() }
    }

    private func resumeOrderedInput() {
        for waiting in packetOrder.takeWaiting() {
            guard let session = find(waiting) else { continue }
            if hasUnroutedPublishes(session.pointee.publisherHash) {
                packetOrder.wait(waiting)
            } else {
                resumeInput(session, from: .subscriptionChange)
            }
        }
    }

    private func reviewLargePackets() {
        let resumed = largePackets.review(
            now: now, committing: max(client.largeBatchBytes(at: now), fanOuts.stored.largeBytes),
            fits: mayStartLarge,
            isBusy: { publisher in
                guard let session = find(publisher) else { return false }
                return session.pointee.windows.inbound.waitingCount > 0
                    || hasUnroutedPublishes(session.pointee.publisherHash)
            })
        if fanOuts.stored.hasCommitting {
            fanOuts.stored.reviewCommitting(client, now: now)
            largePackets.requestReview(now: now)
        }
        for waiting in resumed {
            withSession(waiting) { session in resumeInput(session, from: .largePacket) }
        }
    }

    private func reviewUploads() {
        if let event = uploads.reviewWaits(on: options.address.worker, now: now) { report(event) }
        for admitted in uploads.admitWaiting(tenants, limits, now: now) {
            withSession(admitted) { session in resumeInput(session, from: .largePacket) }
        }
        for waiting in uploads.takeCloseChecks() {
            guard let session = find(waiting), port.hasPeerClosed(session.pointee.connection) else {
                continue
            }
            // The socket may hold the whole packet and a DISCONNECT, so it is read to its end.
            uploads.admitClosed(waiting, tenants, now: now)
            resumeInput(session, from: .largePacket)
        }
        for sender in uploads.silentSenders(now: now) {
            withSession(sender) { session in
                guard !session.pointee.pause.isPaused,
                    !port.hasUnreadInput(session.pointee.connection)
                else { return }
                let text = "a large packet has stopped arriving while others wait for memory"
                disconnect(
                    session, .serverBusy, .disconnect(.serverBusy(reason: text)),
                    because: EventCause(text, "limits.memory"))
            }
        }
    }
}
