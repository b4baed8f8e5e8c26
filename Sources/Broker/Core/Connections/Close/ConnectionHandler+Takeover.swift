import Base
import Inbox
import MQTT
import Policy

/// Session takeover, which ensures one connection per client id. The inbox leader asks the old
/// owner to disconnect, and the old owner reports when it has done so. `OwnerTable` decides who
/// owns a client id.
extension ConnectionHandler {
    /// Handles an eviction request: another connection has claimed the client id, or an
    /// administrator has terminated the session.
    func receiveEvict(_ bytes: RawSpan, from leader: WorkerAddress) {
        guard let message = bytes.withUnsafeBytes({ OwnerEvictMessage.decode($0) }) else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        if message.reason == .slowConsumer || message.reason == .queueFull
            || message.reason == .overBudget
        {
            // Evict immediately, because the next push could follow a gap in the messages.
            return services.withSession(SessionRef(token: message.connectionToken)) { session in
                evict(session, message.reason)
            }
        }
        // The inbox refuses every command of a terminated session, which would look like an outage.
        if message.reason == .terminated { return carryOut(message, from: leader) }
        evictions.append(message, from: leader, now: services.now)
    }

    func applyEvictions() {
        for due in evictions.takeDue(services.sessions, now: services.now) {
            carryOut(due.message, from: due.leader)
        }
        for claimant in evictions.takeDueClaimants() {
            services.withSession(claimant) { claim($0) }
        }
    }

    private func carryOut(_ message: OwnerEvictMessage, from leader: WorkerAddress) {
        let ref = SessionRef(token: message.connectionToken)
        // The detach of a closed connection may be waiting for another write.
        if router.isDeparting(ref) { services.client.releaseHeldCommands() }
        let session = services.find(ref)
        let isOwner = session?.pointee.ownerEpoch == message.ownerEpoch
        if let session,
            session.pointee.phase == .claiming || session.pointee.phase != .live && isOwner
        {
            // This connection is still claiming or attaching, and a newer one wants the same client
            // id. Defer the eviction until after CONNACK (`finishConnect`). Otherwise, under
            // constant reconnects, no connection would finish connecting.
            session.pointee.cold?.handshake.deferEviction(message)
        } else if let session, isOwner {
            evict(session, message.reason)
        } else if !router.isDeparting(ref), services.host.isKnown {
            // The connection has already closed. Send the release again, in case the first one was
            // lost. One of an earlier process is released by the fence, behind its messages.
            services.release(message.session, message.ownerEpoch, at: leader)
        }
    }

    func evict(_ session: SessionHandle, _ reason: OwnerEvictMessage.Reason) {
        switch reason {
        case .takenOver:
            services.report(.sessionTakenOver, session) {
                .session(.takenOver(sessionID: session.pointee.eventID))
            }
            services.disconnect(
                session, .sessionTakenOver,
                .disconnect(.takenOver),
                because: EventCause("taken over: another connection uses the same client id"))
        case .slowConsumer: deliverer.disconnectSlowConsumer(session, because: .publisherTimedOut)
        case .queueFull:
            deliverer.disconnectSlowConsumer(session, because: DropReason.overflow.cause)
        case .overBudget:
            deliverer.disconnectSlowConsumer(
                session, because: services.backlogAllowance(session.pointee.tenant).cause)
        case .terminated:
            // The session is still detached as usual, because its attach may have been applied
            // after the termination.
            services.disconnect(
                session, .administrativeAction,
                .disconnect(.kicked(kicker: "administrator")))
        }
    }
}
