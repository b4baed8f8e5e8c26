import Base
import Inbox
import MQTT
import Policy

/// One client id, one connection: the inbox's leader asks the old owner to go, and the old owner
/// says when it has gone. Who owns a client id is decided in `OwnerTable`.
extension Worker {
    /// What a leader asked for, until the connection has been read.
    struct Eviction {
        var message: OwnerEvictMessage
        var leader: WorkerAddress
        /// The connection goes then, read or not.
        var latest: Instant
        var turnsLeft = WorkerLimits.evictionTurns
    }

    /// Another connection takes the client id, or an administrator ended the session.
    func receiveEvict(_ bytes: RawSpan, from leader: WorkerAddress) {
        guard let message = bytes.withUnsafeBytes({ OwnerEvictMessage.decode($0) }) else {
            metrics.damagedFrames &+= 1
            return
        }
        if message.reason == .slowConsumer || message.reason == .queueFull {
            // At once: the next push could follow a gap.
            return withSession(sessionRef(ofToken: message.connectionToken)) { session, index in
                evict(session, index, message.reason)
            }
        }
        evictions.append(
            Eviction(
                message: message, leader: leader, latest: now + WorkerLimits.evictionWithin))
    }

    /// A client that says DISCONNECT and connects again at once may do so faster than its old
    /// connection is read. Its will would be published, so nobody is evicted at once, and the
    /// turns begin anew when we go on reading what we had held back.
    func carryOutEvictions() {
        guard !evictions.isEmpty else { return }
        for index in evictions.indices {
            let isHeld = isHeldBack(evictions[index])
            evictions[index].turnsLeft =
                isHeld ? WorkerLimits.evictionTurns : evictions[index].turnsLeft - 1
        }
        let due = evictions.filter { $0.turnsLeft == 0 }
        evictions.removeAll { $0.turnsLeft == 0 }
        for eviction in due { carryOut(eviction.message, from: eviction.leader) }
    }

    /// Its connection waits for us, say for retained messages, and may have said more by now.
    func isHeldBack(_ eviction: Eviction) -> Bool {
        guard now < eviction.latest,
            let session = find(sessionRef(ofToken: eviction.message.connectionToken))
        else { return false }
        return session.pointee.phase == .live && session.pointee.pause.isPaused
    }

    /// When the oldest of them goes, if it is held back: they lie as they came.
    var nextEviction: Instant { evictions.first?.latest ?? .distantFuture }

    private func carryOut(_ message: OwnerEvictMessage, from leader: WorkerAddress) {
        let ref = sessionRef(ofToken: message.connectionToken)
        let session = find(ref)
        let isOwner = session?.pointee.ownerEpoch == message.ownerEpoch
        if let session,
            session.pointee.phase == .claiming || session.pointee.phase == .attaching && isOwner
        {
            // Others are in line behind it: that it owns the client id, or its session, is still on
            // the way. It gets its CONNACK, and then the word that another has taken over
            // (`finishConnect`): else nobody would ever have the session whom others follow.
            session.pointee.cold?.eviction = (message.ownerEpoch, message.reason)
        } else if let session, isOwner {
            evict(session, ref.index, message.reason)
        } else if departing[message.connectionToken] == nil {
            // Gone already: say so, in case the first release was lost.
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
            // It is detached all the same: its attach may have been carried out behind that end.
            disconnect(
                session, index, .administrativeAction,
                .disconnect(.kicked(kicker: "administrator")))
        }
    }

    /// The connection has gone and its inbox knows. Another may have the client id as soon as no
    /// message of this one is being retained, or routed by others: a newer one would overtake it.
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
