import Base
import Inbox
import MQTT
import Policy

/// Pushes of a stored session's queue: the credit that we grant, and entries on their way to the
/// client.
extension Worker {
    /// Grants the inbox leader room to push: everything pushed can be sent at once.
    func grantCredit(_ session: UnsafeMutablePointer<Session>, restarts: Bool) {
        guard let message = credit(session, restarts: restarts) else { return }
        let key = InboxKeys.routingKey(message.session)
        // One that is lost with the leader is granted again when the next one calls the roll. Who
        // has done so already gets it, whoever was asked to attach: that one may lead no more.
        let leader = cluster.resyncLeader(at: key, client)
        _ = key.withRawSpan { key in
            client.send(.inboxCredit, .inbox, key: key, to: leader, sendBuffer: sendBuffer) {
                message.encode(into: &$0)
            }
        }
    }

    /// The credit as it is now; nil for a session that is not stored. If the leader knows of no
    /// such session, the connection ends.
    func credit(
        _ session: UnsafeMutablePointer<Session>, restarts: Bool
    ) -> CreditMessage? {
        guard session.pointee.windows.isStored, let stored = session.pointee.cold?.stored else {
            return nil
        }
        if restarts { stored.restart() }
        stored.messagesGranted = max(
            stored.messagesGranted, stored.messagesFinished + creditMessages(session))
        stored.bytesGranted = max(
            stored.bytesGranted, stored.bytesFinished + creditBytes(session))
        return CreditMessage(
            session: sessionName(session), ownerEpoch: session.pointee.ownerEpoch,
            cursor: stored.cursor, restarts: restarts,
            messagesTotal: UInt64(stored.messagesGranted),
            bytesTotal: UInt64(stored.bytesGranted))
    }

    /// How many messages may be on their way: as many as the client takes; of one that reads
    /// slowly, the tenant's least.
    func creditMessages(_ session: UnsafeMutablePointer<Session>) -> Int {
        let earned = min(
            session.pointee.windows.pacer.windowBytes / WorkerLimits.pushCreditBytesPerMessage,
            WorkerLimits.pushCreditMessagesMax)
        let most = min(
            Int(session.pointee.windows.receiveMaximum),
            max(earned, WorkerLimits.pushCreditMessages))
        guard session.pointee.flags.contains(.outputFull) else { return most }
        return min(most, tenants[session.pointee.tenant].pointee.settings.sendWindowMin)
    }

    /// How many bytes: not more than its bandwidth lets through in a second.
    func creditBytes(_ session: UnsafeMutablePointer<Session>) -> Int {
        guard session.pointee.flags.contains(.metersOutput) else {
            let window = session.pointee.windows.pacer.windowBytes
            return min(max(window, WorkerLimits.pushCreditBytes), WorkerLimits.pushCreditBytesMax)
        }
        let limit = tenants[session.pointee.tenant].pointee.settings.outboundBytesPerSecond
        return limit == 0
            ? WorkerLimits.pushCreditBytes : min(limit, WorkerLimits.pushCreditBytes)
    }

    /// Entries of a stored session's queue, in sequence order.
    func receivePush(_ bytes: RawSpan, from sender: WorkerAddress) {
        let message = bytes.withUnsafeBytes { PushMessage.decode($0) }
        guard let message else {
            metrics.damagedFrames &+= 1
            return
        }
        receive(message, nil, from: sender)
    }

    /// An entry that the queues of several sessions share. Whoever takes it at once refers to the
    /// same copy of its record.
    func receiveSharedPush(_ bytes: RawSpan, from sender: WorkerAddress) {
        let messages = bytes.withUnsafeBytes { PushMessage.decodeShared($0) }
        guard let messages, let record = messages.first?.entries.first?.record else {
            metrics.damagedFrames &+= 1
            return
        }
        // Smaller ones are copied into the output.
        let block: SharedBlock? =
            record.count < WorkerLimits.sharedPayloadMin
            ? nil : record.withUnsafeBytes { SharedBlock.copy(of: $0) }
        defer { block?.release() }
        for message in messages { receive(message, block, from: sender) }
    }

    /// `block` is the record of all entries, if it is shared.
    private func receive(_ message: PushMessage, _ block: SharedBlock?, from sender: WorkerAddress)
    {
        withSession(sessionRef(ofToken: message.connectionToken)) { session, index in
            guard session.pointee.ownerEpoch == message.ownerEpoch,
                let stored = session.pointee.cold?.stored
            else { return }
            // Its queue keeps them.
            guard !awaitsWithdrawal(session, index) else { return withdraw(session, index) }
            for entry in message.entries {
                if entry.sequence == 0, let leader = stored.leader, leader != sender {
                    // QoS 0 of the leader before: the new one's may have overtaken it.
                    metrics.deliveriesLost &+= 1
                    continue
                }
                guard stored.take(entry) else { continue }
                if stored.waiting.isEmpty, mayPush(entry, session) {
                    push(entry, block, stored, session, index)
                    guard session.pointee.phase == .live else { return }
                } else if entry.sequence == 0, stored.isWaitingFull {
                    dropUnsent(entry, session, index)
                } else {
                    stored.wait(entry)
                }
            }
        }
    }

    /// QoS 0 for a client that has too much to take already.
    private func dropUnsent(
        _ entry: PushMessage.Entry, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        entry.record.withUnsafeBytes { record in
            recordSlow(session)
            drop(.slowConsumer, Message(record: record, tenant: session.pointee.tenant), session)
        }
        finishStored(0, size: entry.record.count, session, index)
    }

    /// What is pushed is sent at once, as far as messages that the session holds for shared groups,
    /// or has from an earlier leader, leave it the client's receive maximum, no open message has
    /// the same packet id, and its bandwidth is not used up.
    private func mayPush(
        _ entry: PushMessage.Entry, _ session: UnsafeMutablePointer<Session>
    ) -> Bool {
        if session.pointee.flags.contains(.outputHeld), !entry.flags.owesPubrel { return false }
        if entry.flags.qos == 0 { return true }
        // Far behind what is in flight, if the inbox has dropped what was between.
        return session.pointee.windows.outbound.hasRoom(for: entry.sequence)
            && (entry.flags.owesPubrel || session.pointee.windows.hasSendQuota)
    }

    func sendWaiting(
        _ stored: StoredState, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        while let entry = stored.waiting.first, session.pointee.phase == .live,
            mayPush(entry, session)
        {
            stored.removeFirstWaiting()
            push(entry, nil, stored, session, index)
        }
    }

    private func push(
        _ entry: PushMessage.Entry, _ block: SharedBlock?, _ stored: StoredState,
        _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        let sequence = entry.sequence
        if entry.flags.owesPubrel {
            session.pointee.windows.openOutbound(sequence, .awaitsPubcomp)
            sendAcknowledgement(
                .pubrel, session, packetID: OutboundWindow.packetID(of: sequence),
                reasonCode: .success)
            return
        }
        let qos = QoS(rawValue: entry.flags.qos) ?? .atMostOnce
        entry.record.withUnsafeBytes { record in
            entry.subscriptionIDs.withUnsafeBufferPointer { identifiers in
                var message = Message(
                    record: record, tenant: session.pointee.tenant, block: block)
                // Replayed ones, which have no version, are owed since they were proposed.
                if sequence >= stored.firstLive, !entry.flags.retain || message.retainVersion != 0 {
                    stored.depthEstimate.add(record.count)
                }
                let options = Delivery(
                    qos: qos, retain: entry.flags.retain,
                    subscriptionIDs: SubscriptionIDs(identifiers),
                    dup: qos != .atMostOnce && entry.flags.isRedelivery,
                    packetID: OutboundWindow.packetID(of: sequence))
                defer { options.subscriptionIDs.free() }
                if qos != .atMostOnce {
                    session.pointee.windows.openOutbound(
                        sequence, qos == .atLeastOnce ? .awaitsPuback : .awaitsPubrec)
                }
                let isOvertaken = entry.flags.retain && isOvertaken(message, stored, session)
                let isSent =
                    !isOvertaken && permitsDelivery(message, qos, session, index)
                    && !(message.retainVersion != 0 && wasReplayed(message, qos, session)
                        && !isAwaited(message, stored))
                    && !isTooSlow(message, qos, session)
                    && write(&message, options, to: session)
                if isSent, message.retainVersion != 0, !stored.replayed.isEmpty {
                    stored.replayed.recordLive(
                        hash.hash(message.topicName), version: message.retainVersion)
                }
                stored.sentThrough = max(stored.sentThrough, sequence)
                if qos == .atMostOnce || !isSent {
                    session.pointee.windows.finishOutbound(sequence)
                    finishStored(sequence, size: record.count, session, index)
                } else {
                    stored.openSizes[sequence] = record.count
                }
            }
        }
    }

    /// Whether a message that comes live was replayed into the queue and has not been sent from
    /// there.
    private func isAwaited(_ message: borrowing Message, _ stored: StoredState) -> Bool {
        !stored.replayed.isEmpty && stored.replayed.isAwaited(hash.hash(message.topicName))
    }

    /// Whether a retained message that was replayed into the queue comes behind a newer one of its
    /// topic. Only live copies have a version.
    private func isOvertaken(
        _ message: borrowing Message, _ stored: StoredState,
        _ session: UnsafeMutablePointer<Session>
    ) -> Bool {
        guard message.retainVersion == 0, !stored.replayed.isEmpty else { return false }
        let topic = hash.hash(message.topicName)
        guard stored.replayed.end(topic) else { return false }
        // If the same message comes live now, it is no repeat.
        replayedVersions.forget(replayKey(topic, session))
        return true
    }
}
