import Base
import Inbox
import MQTT
import Policy

/// Session takeover, which ensures one connection per client id. The inbox leader asks the old
/// owner to disconnect, and the old owner reports when it has done so. `OwnerTable` decides who
/// owns a client id.
extension Worker {
    /// A leader's eviction request, kept until the connection's pending input has been read.
    struct Eviction {
        var message: OwnerEvictMessage
        var leader: WorkerAddress
        /// The deadline at which the connection is evicted even if its input is unread.
        var latest: Instant
        var turnsLeft = WorkerLimits.evictionTurns
    }

    /// Handles an eviction request: another connection has claimed the client id, or an
    /// administrator has terminated the session.
    func receiveEvict(_ bytes: RawSpan, from leader: WorkerAddress) {
        guard let message = bytes.withUnsafeBytes({ OwnerEvictMessage.decode($0) }) else {
            metrics.damagedFrames &+= 1
            return
        }
        if message.reason == .slowConsumer || message.reason == .queueFull {
            // Evict immediately, because the next push could follow a gap in the messages.
            return withSession(sessionRef(ofToken: message.connectionToken)) { session, index in
                evict(session, index, message.reason)
            }
        }
        evictions.append(
            Eviction(
                message: message, leader: leader, latest: now + WorkerLimits.evictionTimeout))
    }

    /// Applies the evictions that are due. A client may send DISCONNECT and reconnect before its
    /// old connection has been read. Evicting it immediately would publish its will, so each
    /// eviction waits `evictionTurns` turns. The count restarts when the broker resumes input that
    /// it had paused.
    func applyEvictions() {
        guard !evictions.isEmpty else { return }
        for index in evictions.indices {
            let isHeld = isEvictionDeferred(evictions[index])
            evictions[index].turnsLeft =
                isHeld ? WorkerLimits.evictionTurns : evictions[index].turnsLeft - 1
        }
        let due = evictions.filter { $0.turnsLeft == 0 }
        evictions.removeAll { $0.turnsLeft == 0 }
        for eviction in due { carryOut(eviction.message, from: eviction.leader) }
    }

    /// Whether the broker has paused the connection, for example for a retained-message replay, so
    /// that it may have unread packets.
    func isEvictionDeferred(_ eviction: Eviction) -> Bool {
        guard now < eviction.latest,
            let session = find(sessionRef(ofToken: eviction.message.connectionToken))
        else { return false }
        return session.pointee.phase == .live && session.pointee.pause.isPaused
    }

    /// The deadline of the oldest eviction, which applies if its connection stays paused.
    /// `evictions` is in arrival order.
    var nextEviction: Instant { evictions.first?.latest ?? .distantFuture }

    private func carryOut(_ message: OwnerEvictMessage, from leader: WorkerAddress) {
        let ref = sessionRef(ofToken: message.connectionToken)
        let session = find(ref)
        let isOwner = session?.pointee.ownerEpoch == message.ownerEpoch
        if let session,
            session.pointee.phase == .claiming || session.pointee.phase == .attaching && isOwner
        {
            // This connection is still claiming or attaching, and a newer one wants the same client
            // id. Defer the eviction until after CONNACK (`finishConnect`). Otherwise, under
            // constant reconnects, no connection would finish connecting.
            session.pointee.cold?.eviction = (message.ownerEpoch, message.reason)
        } else if let session, isOwner {
            evict(session, ref.index, message.reason)
        } else if departing[message.connectionToken] == nil {
            // The connection has already closed. Send the release again, in case the first one was
            // lost.
            release(message.session, message.ownerEpoch, at: leader)
        }
    }

    func evict(
        _ session: UnsafeMutablePointer<Session>, _ index: Int32,
        _ reason: OwnerEvictMessage.Reason
    ) {
        switch reason {
        case .takenOver:
            report(.sessionTakenOver, session) {
                .session(.takenOver(sessionID: sessionID(session)))
            }
            disconnect(
                session, index, .sessionTakenOver,
                .disconnect(.kicked(kicker: "another connection")),
                because: EventCause("taken over: another connection uses the same client id"))
        case .slowConsumer, .queueFull: disconnectSlowConsumer(reason, session, index)
        case .terminated:
            // The session is still detached as usual, because its attach may have been applied
            // after the termination.
            disconnect(
                session, index, .administrativeAction,
                .disconnect(.kicked(kicker: "administrator")))
        }
    }

    /// Releases the client id of a closed connection whose inbox has been notified. The release
    /// waits while any message of the connection is being retained or is waiting for routes from
    /// other nodes. Otherwise a message from the next connection could overtake it.
    func freeClientID(of owner: OwnerAnnounceMessage) {
        let publisher = MessageRecord.publisherHash(
            tenant: owner.session.tenant, clientID: owner.session.clientID)
        let key = RetainQueueKey(publisherHash: publisher, isOutbox: false)
        if retainOrder.deferRelease(owner, key) || parking.deferRelease(owner, of: publisher) {
            departing[owner.connectionToken] = owner
        } else {
            departing[owner.connectionToken] = nil
            release(owner.session, owner.ownerEpoch)
        }
    }

    func release(_ name: SessionName, _ epoch: OwnerEpoch, at leader: WorkerAddress? = nil) {
        let message = OwnerReleasedMessage(session: name, ownerEpoch: epoch)
        _ = InboxKeys.routingKey(name).withRawSpan { key in
            client.send(.ownerReleased, .inbox, key: key, to: leader, sendBuffer: sendBuffer) {
                message.encode(into: &$0)
            }
        }
    }
}
