import Base
import MQTT
import Policy

/// Sends or ends the messages in a connection's queue. Those of a group may go back to it.
extension GroupHandler {
    /// Sends, returns or drops the oldest message in the connection's queue, which must have one.
    /// Returns false if that message stays.
    func deliverOldestQueued(_ session: SessionHandle) -> Bool {
        let queued = session.pointee.windows.queue.first
        let way: DeliveryWay = queued.flight == 0 ? .queued : .queuedForGroup
        // Every acknowledgement ends here, so the rules are not asked before there is room.
        guard services.hasRoom(for: queued.qos, by: way, session) else { return false }
        var message = Message(
            record: queued.record.bytes, tenant: session.pointee.tenant, block: queued.record)
        let delivery = Delivery(
            qos: queued.qos, retain: queued.retain, subscriptionIDs: queued.subscriptionIDs)
        let share = queued.flight == 0 ? nil : session.pointee.cold?.share
        let verdict =
            if let membership = share?.membership(ofWaiting: queued.flight) {
                verdict(on: &message, delivery, by: .queuedForGroup, for: membership, session)
            } else {
                deliverer.verdict(on: &message, delivery, by: .queued, for: session)
            }
        switch verdict {
        // The rules may let the client stay before it is disconnected.
        case .wait, .refuse(.loginRevoked): return false
        case .send(let permit):
            removeOldestQueued(session)
            if let share, let flight = share.takeWaiting(queued.flight) {
                sendShared(&message, permit, flight, share)
            } else {
                deliverer.send(&message, permit)
            }
        case .refuse(let refusal) where refusal.deniesAccess && share != nil:
            removeOldestQueued(session)
            CoverageMark.waitingMessageReturned.reach()
            returnQueuedToGroup(queued.flight, session)
        case .refuse(let refusal):
            removeOldestQueued(session)
            deliverer.drop(&message, for: refusal, session)
            if share != nil {
                services.groupAcknowledgements.discardWaiting(queued.flight, session)
            }
        }
        queued.releaseAll()
        return true
    }

    /// The caller must release the message.
    @inline(__always)
    @discardableResult
    private func removeOldestQueued(_ session: SessionHandle) -> QueuedMessage {
        let queued = session.pointee.windows.dequeue()
        services.output.memory.recordDequeued(bytes: queued.record.count, session.pointee.tenant)
        return queued
    }

    /// Called when an established connection ends. Counts and reports everything that is lost with
    /// it.
    func recordSessionEnd(_ session: SessionHandle) {
        services.events.lastSeen.record(
            session.pointee.publisherHash, at: services.wallTime.milliseconds)
        services.dropAcknowledgements(session)
        guard !session.pointee.windows.isStored else { return }
        while !session.pointee.windows.queue.isEmpty {
            let queued = removeOldestQueued(session)
            let message = Message(
                record: queued.record.bytes, tenant: session.pointee.tenant, block: queued.record)
            if queued.flight == 0 {
                services.drop(.sessionClosed, message, session)
            } else {
                returnQueuedToGroup(queued.flight, session)
            }
            queued.releaseAll()
        }
        services.reportUnconfirmed(session)
        services.report(.mqttSessionStop, session) {
            .session(.sessionStop(sessionID: session.pointee.eventID, isStored: false))
        }
    }
}
