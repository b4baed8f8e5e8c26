import Base
import Inbox
import MQTT
import Policy

/// Attaches a connection to its persistent session's inbox. CONNACK then reports whether the
/// session existed.
///
/// The session's queue is in an inbox range. The range's leader pushes entries within the credit
/// that this worker grants (`Worker+Push`). The client's acknowledgements are committed to that
/// range, in at most one command per session and turn (`Worker+StoredAcknowledge`). `Worker+Close`
/// detaches the session when the connection closes.
extension Worker {
    func attach(
        _ session: UnsafeMutablePointer<Session>, _ index: Int32, sentThrough: UInt64
    ) {
        guard let cold = session.pointee.cold else { return }
        session.pointee.transition(.attachProposed)
        let name = sessionName(session)
        var command = AttachCommand(
            session: name, principal: session.pointee.principal,
            ownerEpoch: session.pointee.ownerEpoch, address: address,
            connectionToken: connectionToken(session, index),
            cleanStart: session.pointee.flags.contains(.cleanStart),
            expirySeconds: cold.expirySeconds, limits: queueLimits(session.pointee.tenant),
            sentThrough: sentThrough, will: cold.will.map { storedWill($0, session) })
        command.isNewRefused = !reserveStoredSession(session)
        cold.queueLimits = command.limits
        let accepted = propose(
            .inbox, InboxKeys.routingKey(name), .attach(ref(session, index))
        ) { InboxCommand.attach(command).encode(into: &$0) }
        guard accepted else {
            refuseConnect(
                session, index, .serverBusy,
                .disconnect(.inboxTransientError(reason: "attach refused")))
            return
        }
        session.pointee.flags.insert(.attached)
    }

    func queueLimits(_ slot: TenantSlot) -> QueueLimits {
        let tenant = tenants[slot]
        let policy: QueuePolicy =
            switch tenant.pointee.settings.slowConsumerPolicy {
            case .dropOldest: .dropOldest
            case .dropNewest: .dropNewest
            case .disconnect: .disconnect
            case .backpressure, .hold: .backpressure
            }
        return QueueLimits(
            messagesMax: UInt32(clamping: tenant.pointee.settings.sessionQueueMessagesMax),
            bytesMax: UInt64(tenant.pointee.settings.sessionQueueBytesMax), policy: policy,
            dropsOldestQoS0: tenant.pointee.settings.qos0DropOldest)
    }

    private func storedWill(
        _ will: WillMessage, _ session: UnsafeMutablePointer<Session>
    ) -> StoredWill {
        var writer = ByteWriter(capacity: 128 + will.payload.count)
        let tenant = tenants.name(of: session.pointee.tenant)
        let fields = MessageRecordFields(
            qos: will.qos, retain: will.retain, expirySeconds: will.messageExpiry,
            publishedAt: messageTime, publisherHash: session.pointee.publisherHash)
        MessageRecordEncoding(
            fields, tenantSize: tenant.count, clientIDSize: session.pointee.clientID.count,
            topicSize: will.topic.count, propertiesSize: will.forwardedProperties.count,
            payloadSize: will.payload.count
        ).write(
            into: &writer, tenant: tenant.span.bytes, clientID: session.pointee.clientID.span.bytes,
            topic: will.topic.span.bytes, properties: will.forwardedProperties.span.bytes,
            payload: will.payload.span.bytes)
        return StoredWill(delaySeconds: will.delayInterval, record: writer.array)
    }

    func attached(
        _ result: AttachResult, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        releaseReservedSession(session)
        guard let cold = session.pointee.cold else { return }
        if result.isStored {
            cold.queueState = StoredState(result, limits: cold.queueLimits)
        }
        if result.isStored, !session.pointee.windows.isStored {
            // The client set no expiry interval, but a persistent session exists. It is resumed
            // with all of its state and ends with this connection [MQTT-3.1.2-5].
            session.pointee.windows = InflightWindows(
                version: session.pointee.windows.version, isStored: true,
                receiveMaximum: session.pointee.windows.receiveMaximum)
        }
        for packetID in result.inboundPacketIDs {
            session.pointee.windows.restoreInbound(unreleased: packetID)
        }
        cold.queueState?.resumedIDs = Set(result.inboundPacketIDs)
        if result.isSessionPresent { checkResumedDeliveries(session) }
        finishConnect(session, index, sessionPresent: result.isSessionPresent)
        guard result.isStored, session.pointee.phase == .live else { return }
        grantCredit(session, restarts: true)
        restoreMemberships(
            result.subscriptions, skip: 0, hasMore: result.hasMoreSubscriptions, session, index)
    }
}
