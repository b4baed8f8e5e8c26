import Base
import Inbox
import MQTT

/// QoS 2 publishes from a persistent session. PUBLISH stores the message in the session's outbox,
/// and PUBREL frees its packet ID. `PublishRouter+Outbox` fans the outbox's messages out.
extension PublishRouter {
    /// Puts a persistent session's QoS 2 publish in its outbox. PUBREC waits for the outcome.
    func putIntoOutbox(
        _ message: inout Message, _ packet: PublishPacket, serial: UInt32, _ session: SessionHandle
    ) {
        let large = services.largeRecord(of: &message)
        putIntoOutbox(
            large == nil ? Array(message.record().bytes) : [], large, packet,
            MessageFingerprint(topic: message.topic, payload: message.payload), serial: serial,
            session)
    }

    /// The entry is `large` if that is set, and else `record`.
    func putIntoOutbox(
        _ record: [UInt8], _ large: LargeRecord?, _ packet: PublishPacket,
        _ fingerprint: MessageFingerprint, serial: UInt32, _ session: SessionHandle
    ) {
        if nodeLoad.isDiskFull {
            return finishPublish(serial, .refused(.quotaExceeded), session)
        }
        let name = services.sessionName(session)
        var options: OutboxPutCommand.Options = packet.dup ? .isRedelivery : []
        if session.pointee.windows.version == .v5, session.pointee.awaitsOutcomes {
            options.insert(.isRefusable)
        }
        let command = OutboxPutCommand(
            tenant: name.tenant,
            items: [
                OutboxPutCommand.Item(
                    clientID: name.clientID, ownerEpoch: session.pointee.ownerEpoch,
                    packetID: packet.packetID, record: record, fingerprint: fingerprint)
            ], options: options)
        let key = InboxKeys.routingKey(name)
        let operation = Operation.outboxPut(session.ref, serial: serial)
        let accepted =
            if let large {
                services.propose(
                    .inbox, key, operation, record: large,
                    head: { command.encodeHead(recordBytes: large.count, into: &$0) },
                    tail: command.encodeOptions)
            } else {
                services.propose(.inbox, key, operation) {
                    InboxCommand.outboxPut(command).encode(into: &$0)
                }
            }
        if !accepted { finishPublish(serial, .refused(.implementationSpecificError), session) }
    }

    func outboxPutDone(_ serial: UInt32, _ result: OutboxPutResult?, _ session: SessionHandle) {
        let item = result?.items.first
        switch item?.status {
        case .ok where session.pointee.awaitsOutcomes,
            .crowded where session.pointee.awaitsOutcomes:
            awaitOutcome(serial: serial, sequence: item?.sequence ?? 0, session)
        case .ok, .duplicate: completePublish(serial, .success, session)
        case .crowded:
            acknowledgeLater(serial, pause: WorkerLimits.crowdedPause, session.ref)
        case .quotaExceeded: finishPublish(serial, .refused(.quotaExceeded), session)
        case .malformed, .staleOwner, .noSession, .notAuthorised, .superseded, .repeated,
            .notLeader, .keyReused, nil:
            // It is unknown whether the message was stored. Disconnect without an acknowledgement,
            // so that the client reconnects and resends it.
            services.metrics[.outcomesUnknown] &+= 1
            services.disconnect(
                session, .serverBusy, .disconnect(.inboxTransientError(reason: "outbox")))
        }
    }

    /// Acknowledges a stored publish after `pause` retry intervals. In the meantime the client's
    /// own window slows it down and its outbox drains. Acknowledges at once if many retries are
    /// already pending.
    func acknowledgeLater(_ serial: UInt32, pause: Int, _ ref: SessionRef) {
        if pause > 0, services.operations.hasRoomForOptionalRetry,
            services.isRetried({ [self] in acknowledgeLater(serial, pause: pause - 1, ref) })
        {
            return
        }
        services.withSession(ref) { completePublish(serial, .success, $0) }
    }

    /// Handles PUBREL for a persistent session: deletes the stored packet ID, and only then sends
    /// PUBCOMP. An earlier PUBCOMP would let the client reuse the ID, and after a crash the next
    /// message would be mistaken for a duplicate of this one.
    func releaseStored(_ packetID: UInt16, _ session: SessionHandle) {
        session.pointee.stored?.resumedIDs[packetID] = nil
        let operation = Operation.pubrel(session.ref, packetID: packetID)
        if !proposeRelease(packetID, operation, session) {
            released(packetID, isDone: false, session)
        }
    }

    private func proposeRelease(
        _ packetID: UInt16, _ operation: Operation, _ session: SessionHandle
    ) -> Bool {
        let name = services.sessionName(session)
        let command = PubrelReceivedCommand(
            tenant: name.tenant,
            items: [
                PubrelReceivedCommand.Item(
                    clientID: name.clientID, ownerEpoch: session.pointee.ownerEpoch,
                    packetIDs: [packetID])
            ])
        return services.propose(.inbox, InboxKeys.routingKey(name), operation) {
            InboxCommand.pubrelReceived(command).encode(into: &$0)
        }
    }

    /// Frees a packet ID that an earlier connection left unreleased, if a QoS 2 PUBLISH uses it for
    /// another message. Returns false if the connection was closed.
    @inline(never)
    func releaseIfReused(
        _ packet: PublishPacket, _ topic: UnsafeRawBufferPointer, _ bytes: RawSpan,
        _ session: SessionHandle
    ) -> Bool {
        guard let stored = session.pointee.stored, let known = stored.resumedIDs[packet.packetID]
        else { return true }
        let payload = UnsafeRawBufferPointer(rebasing: bytes.borrowedBytes[packet.payload.range])
        if known.mayEqual(MessageFingerprint(topic: topic, payload: payload)) { return true }
        stored.resumedIDs[packet.packetID] = nil
        return releaseAbandoned(packet.packetID, session)
    }

    /// Handles a PUBLISH whose packet ID an earlier connection left unreleased. Returns false if
    /// the caller has nothing more to do, because the message is waiting for its outcome or the
    /// connection was closed.
    ///
    /// With QoS 2 it is a redelivery, which has passed `releaseIfReused`: a client that reconnects
    /// resends the messages for which it has no PUBREC [MQTT-4.3.3-10]. With QoS 1 it is new.
    func settleResumed(_ packet: PublishPacket, _ session: SessionHandle) -> Bool {
        guard let stored = session.pointee.stored,
            stored.resumedIDs.removeValue(forKey: packet.packetID) != nil
        else { return true }
        guard packet.qos == .exactlyOnce else { return releaseAbandoned(packet.packetID, session) }
        guard session.pointee.awaitsOutcomes else { return true }
        awaitRedelivered(packet.packetID, session)
        return false
    }

    /// A client that has lost its state will never release its old exchange, so that is done here.
    /// The release reaches the inbox before the new message with that ID.
    private func releaseAbandoned(_ packetID: UInt16, _ session: SessionHandle) -> Bool {
        _ = session.pointee.windows.releaseInbound(packetID)
        let operation = Operation.rare { [self, ref = session.ref] completion, _ in
            if completion.status != .done { services.withSession(ref, resumedReleaseFailed) }
        }
        if proposeRelease(packetID, operation, session) { return true }
        resumedReleaseFailed(session)
        return false
    }

    /// Disconnects the client, because the packet ID may still be stored and the next message with
    /// that ID would be mistaken for a duplicate.
    private func resumedReleaseFailed(_ session: SessionHandle) {
        services.metrics[.outcomesUnknown] &+= 1
        services.disconnect(
            session, .serverBusy,
            .disconnect(.inboxTransientError(reason: "packet id release")))
    }

    /// Sends PUBCOMP if the packet ID was freed. If the outcome is unknown, disconnects the client,
    /// which then resends PUBREL later.
    func released(_ packetID: UInt16, isDone: Bool, _ session: SessionHandle) {
        if isDone {
            services.sendAcknowledgement(
                .pubcomp, session, packetID: packetID, reasonCode: .success)
        } else {
            services.metrics[.outcomesUnknown] &+= 1
            services.disconnect(
                session, .serverBusy, .disconnect(.inboxTransientError(reason: "PUBREL")))
        }
    }
}
