import Base
import MQTT

extension Worker {
    /// Sends a message taken from the queue. The send window and the socket must have room.
    func deliverQueued(_ queued: QueuedMessage, _ session: SessionHandle) {
        var message = Message(
            record: queued.record.bytes, tenant: session.pointee.tenant, block: queued.record)
        var options = Delivery(
            qos: queued.qos, retain: queued.retain, subscriptionIDs: queued.subscriptionIDs)
        if queued.flight != 0, session.pointee.flags.contains(.checksDelivery),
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
}
