import Base
import Inbox
import MQTT

/// QoS 2 from a stored session: PUBLISH goes into its outbox, PUBREL frees its packet identifier.
/// What an outbox sends on is in `Worker+SendBuffer`.
extension Worker {
    /// Puts a persistent session's QoS 2 publish in its outbox. PUBREC waits for the outcome.
    func putIntoOutbox(
        _ message: inout Message, packetID: UInt16, isRedelivery: Bool, serial: UInt32,
        _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        if nodeLoad.isDiskFull {
            return finishPublish(serial, .refused(.quotaExceeded), session, index)
        }
        let name = sessionName(session)
        let record = message.record()
        var options: OutboxPutCommand.Options = isRedelivery ? .isRedelivery : []
        if session.pointee.windows.version == .v5, awaitsOutcomes(session) {
            options.insert(.isRefusable)
        }
        let command = OutboxPutCommand(
            tenant: name.tenant,
            items: [
                OutboxPutCommand.Item(
                    clientID: name.clientID, ownerEpoch: session.pointee.ownerEpoch,
                    packetID: packetID, record: [UInt8](record.bytes))
            ], options: options)
        let accepted = propose(
            .inbox, InboxKeys.routingKey(name), .outboxPut(ref(session, index), serial: serial)
        ) { InboxCommand.outboxPut(command).encode(into: &$0) }
        if !accepted { finishPublish(serial, .refused(.quotaExceeded), session, index) }
    }

    func outboxPutDone(
        _ serial: UInt32, _ result: OutboxPutResult?, _ session: UnsafeMutablePointer<Session>,
        _ index: Int32
    ) {
        let item = result?.items.first
        switch item?.status {
        case .ok where awaitsOutcomes(session), .crowded where awaitsOutcomes(session):
            awaitOutcome(serial: serial, sequence: item?.sequence ?? 0, session, index)
        case .ok, .duplicate: completePublish(serial, .success, session, index)
        case .crowded:
            respondLater(serial, pause: WorkerLimits.crowdedPause, ref(session, index))
        case .quotaExceeded: finishPublish(serial, .refused(.quotaExceeded), session, index)
        case .malformed, .staleOwner, .noSession, .notAuthorised, .superseded, .repeated,
            .notLeader, nil:
            // Whether it is stored cannot be known: no acknowledgement, the client comes again.
            metrics.outcomesUnknown &+= 1
            disconnect(
                session, index, .serverBusy,
                .disconnect(.inboxTransientError(reason: "outbox")))
        }
    }

    /// Says after so many retries that a publish is stored: meanwhile the client's own window holds
    /// it back, and its outbox empties. At once if much waits already.
    func respondLater(_ serial: UInt32, pause: Int, _ ref: SessionRef) {
        if pause > 0, operations.hasRoomForOptionalRetry,
            isRetried(.outboxPut(ref, serial: serial, pause: pause - 1))
        {
            return
        }
        withSession(ref) { completePublish(serial, .success, $0, $1) }
    }

    /// PUBREL of a stored session: its record of the packet id goes, and PUBCOMP follows. Said
    /// before, it would let the client use the id again, and a crash would take the next message
    /// for a repeat of this one.
    func releaseStored(
        _ packetID: UInt16, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        session.pointee.cold?.stored?.resumedIDs.remove(packetID)
        let operation = Operation.pubrel(ref(session, index), packetID: packetID)
        if !proposeRelease(packetID, operation, session) {
            released(packetID, isDone: false, session, index)
        }
    }

    private func proposeRelease(
        _ packetID: UInt16, _ operation: Operation, _ session: UnsafeMutablePointer<Session>
    ) -> Bool {
        let name = sessionName(session)
        let command = PubrelReceivedCommand(
            tenant: name.tenant,
            items: [
                PubrelReceivedCommand.Item(
                    clientID: name.clientID, ownerEpoch: session.pointee.ownerEpoch,
                    packetIDs: [packetID])
            ])
        return propose(.inbox, InboxKeys.routingKey(name), operation) {
            InboxCommand.pubrelReceived(command).encode(into: &$0)
        }
    }

    /// A client that comes back sends the QoS 2 messages again for which it has no PUBREC: their
    /// packet ids alone tell, since many do not set DUP [MQTT-4.3.3-10]. With QoS 1 the id is a new
    /// message's, of a client that has lost its state: nobody will release the old exchange, so it
    /// ends here, in the inbox before anything new comes there under that id. False if there is
    /// nothing more to do: the message waits for its outcome, or the connection has ended.
    func settleResumed(
        _ packet: PublishPacket, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) -> Bool {
        guard let stored = session.pointee.cold?.stored,
            stored.resumedIDs.remove(packet.packetID) != nil
        else { return true }
        if packet.qos == .exactlyOnce {
            guard awaitsOutcomes(session) else { return true }
            awaitRedelivered(packet.packetID, session, index)
            return false
        }
        _ = session.pointee.windows.releaseInbound(packet.packetID)
        if proposeRelease(packet.packetID, .resumedRelease(ref(session, index)), session) {
            return true
        }
        resumedReleaseFailed(session, index)
        return false
    }

    /// What does not count against the receive maximum of 5.0, which begins anew with each
    /// connection: publishes of earlier ones that the client has not come back to.
    func resumedCount(_ session: UnsafeMutablePointer<Session>) -> Int {
        guard !session.pointee.windows.pausesAtLimit else { return 0 }
        return session.pointee.cold?.stored?.resumedIDs.count ?? 0
    }

    /// Its packet id may still be taken: the next message under it would pass for a repeat.
    func resumedReleaseFailed(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        metrics.outcomesUnknown &+= 1
        disconnect(
            session, index, .serverBusy,
            .disconnect(.inboxTransientError(reason: "packet id release")))
    }

    /// The packet id is free, or nobody knows: then the client releases it once more, later.
    func released(
        _ packetID: UInt16, isDone: Bool, _ session: UnsafeMutablePointer<Session>,
        _ index: Int32
    ) {
        if isDone {
            sendAcknowledgement(.pubcomp, session, packetID: packetID, reasonCode: .success)
        } else {
            metrics.outcomesUnknown &+= 1
            disconnect(
                session, index, .serverBusy, .disconnect(.inboxTransientError(reason: "PUBREL")))
        }
    }
}
