import Base
import MQTT
import Policy

/// Sends or ends the messages in a connection's queue. Those of a group may go back to it.
extension GroupHandler {
    /// Sends a message taken from the queue. The send window and the socket must have room.
    func deliverQueued(_ queued: QueuedMessage, _ session: SessionHandle) {
        var message = Message(
            record: queued.record.bytes, tenant: session.pointee.tenant, block: queued.record)
        var options = Delivery(
            qos: queued.qos, retain: queued.retain, subscriptionIDs: queued.subscriptionIDs)
        if queued.flight != 0, session.pointee.mayNotReadAll,
            returnIfDenied(message, queued, session)
        {
            return
        }
        guard deliverer.permitsDelivery(message, queued.qos, session) else {
            if queued.flight != 0 {
                services.groupAcknowledgements.discardWaiting(queued.flight, session)
            }
            return
        }
        if queued.flight != 0, let share = session.pointee.cold?.share,
            let flight = share.takeWaiting(queued.flight)
        {
            return sendShared(&message, options, flight, share, session)
        }
        if queued.qos != .atMostOnce {
            options.packetID = session.pointee.windows.openOutbound(queued.qos)
        }
        if !deliverer.write(&message, options, to: session), queued.qos != .atMostOnce {
            session.pointee.windows.cancelNewestOutbound()
        }
    }

    /// Called when an established connection ends. Counts and reports everything that is lost with
    /// it.
    func recordSessionEnd(_ session: SessionHandle) {
        services.events.lastSeen.record(
            session.pointee.publisherHash, at: services.wallTime.milliseconds)
        services.dropAcknowledgements(session)
        guard !session.pointee.windows.isStored else { return }
        while !session.pointee.windows.queue.isEmpty {
            let queued = session.pointee.windows.dequeue()
            services.output.memory.recordDequeued(
                bytes: queued.record.count, session.pointee.tenant)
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
