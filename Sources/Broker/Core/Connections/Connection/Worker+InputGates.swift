import Base
import MQTT
import Policy

/// Delays the handling of packets that must wait. See `LargePacketGate` and `PacketOrder`.
extension Worker {
    /// Whether the worker may keep reading a large packet, or handle it once it is complete. If
    /// not, the connection is paused.
    @inline(never)
    func admitLargePacket(size: Int, received: Int, _ session: SessionHandle) -> Bool {
        guard session.pointee.phase == .live else { return true }
        let isAdmitted = largePackets.admit(
            session.ref, size: size, received: received,
            budget: LargePacketGate.budget(limits, overload.pressure), now: now)
        return isAdmitted || !beginYield(session)
    }

    /// Whether a SUBSCRIBE or UNSUBSCRIBE must wait for earlier publishes of its connection, or
    /// for its tenant's other subscription changes. If so, the connection is paused.
    @inline(never)
    func delaysSubscriptionChange(_ session: SessionHandle) -> Bool {
        let tenant = session.pointee.tenant
        if session.pointee.phase == .live, !subscribing.hasRoom(tenant), beginYield(session) {
            subscribing.wait(.packet(session.ref), of: tenant, now: now)
            return true
        }
        guard hasUnroutedPublishes(session.pointee.publisherHash), beginYield(session) else {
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
                withSession(ref) { session in resumeInput(session, from: .yield) }
            case .removal(let vacated): if !removeRoute(vacated) { left -= 1 }
            }
        }
        if !largePackets.isEmpty || now >= largePackets.nextReview { reviewLargePackets() }
    }

    private func resumeOrderedInput() {
        for waiting in packetOrder.takeWaiting() {
            guard let session = find(waiting) else { continue }
            if hasUnroutedPublishes(session.pointee.publisherHash) {
                packetOrder.wait(waiting)
            } else {
                resumeInput(session, from: .yield)
            }
        }
    }

    private func reviewLargePackets() {
        let (resumed, stalled) = largePackets.review(
            budget: LargePacketGate.budget(limits, overload.pressure), now: now,
            committing: client.largeBatchBytes(at: now),
            isBusy: { publisher in
                guard let session = find(publisher) else { return false }
                return session.pointee.windows.inbound.waitingCount > 0
                    || hasUnroutedPublishes(session.pointee.publisherHash)
            }, isPaused: { find($0)?.pointee.pause.isPaused ?? false })
        for waiting in resumed {
            withSession(waiting) { session in resumeInput(session, from: .yield) }
        }
        for sender in stalled {
            withSession(sender) { session in
                let text = "a large packet is arriving too slowly while others wait for memory"
                disconnect(
                    session, .serverBusy, .disconnect(.serverBusy(reason: text)),
                    because: EventCause(text, "limits.memory"))
            }
        }
    }
}
