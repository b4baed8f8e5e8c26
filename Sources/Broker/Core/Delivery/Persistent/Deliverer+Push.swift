import Base
import Inbox
import MQTT
import NodeAPI
import Policy

/// Receives the entries that a leader pushes from a persistent session's queue, sends them to the
/// client, and grants credit for more.
extension Deliverer {
    /// Grants the inbox leader credit to push, sized so that everything pushed can be sent at once.
    func grantCredit(_ session: SessionHandle, restarts: Bool) {
        guard let message = credit(session, restarts: restarts) else { return }
        let key = InboxKeys.routingKey(message.session)
        // A grant that is lost with a leader is repeated during the next leader's owner resync.
        let leader = services.cluster.creditLeader(at: key, client)
        _ = key.withRawSpan { key in
            client.send(
                .inboxCredit, .inbox, key: key, to: leader, sendBuffer: sendBuffer
            ) {
                message.encode(into: &$0)
            }
        }
    }

    /// Grants more credit if that is worth a message, and else waits for the output to drain.
    func renewCredit(_ stored: StoredState, _ session: SessionHandle) {
        guard !session.pointee.flags.contains(.outputHeld) else { return }
        let left = max(stored.bytesGranted - stored.bytesPushed, 0)
        let wanted = services.bytesToGrant(stored, session) - stored.bytesPushed
        let messagesLeft = stored.messagesGranted - stored.messagesFinished
        if wanted > 2 * left || messagesLeft <= session.pointee.creditMessages(services.tenants) / 2
        {
            grantCredit(session, restarts: false)
        } else if left == 0, services.output.unsentCount(session) > 0 {
            services.output.settle(session)
            services.port.watchOutput(session.pointee.connection)
        }
    }

    /// Builds the current credit message; nil if the session is not persistent or has to wait. If
    /// the leader that receives it does not know the session, the connection is closed.
    func credit(_ session: SessionHandle, restarts: Bool) -> CreditMessage? {
        guard session.pointee.windows.isStored, session.pointee.phase != .subscribing,
            let stored = session.pointee.stored
        else {
            return nil
        }
        if restarts { stored.restart() }
        if !stored.awaitsReview, services.mayReadQueue(stored, session) {
            stored.messagesGranted = max(
                stored.messagesGranted,
                stored.messagesFinished + session.pointee.creditMessages(services.tenants))
            stored.bytesGranted = max(
                stored.bytesGranted, services.bytesToGrant(stored, session))
        } else if !restarts {
            return nil
        }
        return CreditMessage(
            session: services.sessionName(session), ownerEpoch: session.pointee.ownerEpoch,
            cursor: stored.cursor, restarts: restarts,
            messagesTotal: UInt64(stored.messagesGranted),
            bytesTotal: UInt64(stored.bytesGranted))
    }

    /// Handles a push of entries from a persistent session's queue, in sequence order.
    func receivePush(_ bytes: RawSpan, from sender: WorkerAddress) {
        let message = bytes.withUnsafeBytes { PushedEntries($0) }
        guard let message else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        receive(message, nil, from: sender)
    }

    /// Handles a push of one entry that the queues of several sessions share. Sessions that can
    /// send it immediately share one copy of its record.
    func receiveSharedPush(_ bytes: RawSpan, from sender: WorkerAddress) {
        guard let (record, messages) = bytes.withUnsafeBytes({ PushedEntries.shared($0) }) else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        // Smaller records are copied into the output instead of being shared.
        let block: SharedBlock? =
            record.count < WorkerLimits.sharedPayloadMin
            ? nil : services.sharedRecords.block(for: record, services.hash).block
        defer { block?.release() }
        // The review drops the record from `sharedRecords`, even if no session takes it.
        if block != nil { services.output.memory.charge(0, to: TenantSlot(0)) }
        // The first session must already see how many share the record.
        block?.retain(UInt32(messages.count))
        for message in messages {
            block?.release()
            receive(message, block, from: sender)
        }
    }

    /// Handles the pushed entries of one session. `block` is the record of all entries, if it is
    /// shared.
    private func receive(
        _ message: PushedEntries, _ block: SharedBlock?, from sender: WorkerAddress
    ) {
        if ConnectorTicket.matches(message.connectionToken) {
            return message.forEach { entry in
                sinkPushes.add(entry.sequence, entry.record, for: message.connectionToken)
                return true
            }
        }
        services.withSession(SessionRef(token: message.connectionToken)) { session in
            guard session.pointee.ownerEpoch == message.ownerEpoch,
                let stored = session.pointee.stored
            else { return }
            services.storageReads.end(session)
            // The entries stay in the session's queue.
            guard !accessChecker.isAccessRevoked(session) else {
                return accessChecker.disconnectUnauthorized(session)
            }
            let isInOrder = stored.senders.recordPush(from: sender)
            message.forEach { entry in
                if entry.sequence == 0, !isInOrder {
                    services.metrics[.deliveriesLost] &+= 1
                    return true
                }
                guard stored.take(entry) else { return true }
                if let mark = DirectMark(identifiers: entry.subscriptionIDs),
                    direct.takeCopy(mark, entry, stored, session)
                {
                    return session.pointee.phase != .closing
                }
                if MessageRecord.hasRetainFlag(entry.record), holdsForCheck(entry, stored, session)
                {
                    return session.pointee.phase == .live || session.pointee.phase == .subscribing
                }
                let isLarge = block == nil && entry.record.count >= WorkerLimits.sharedPayloadMin
                let block =
                    isLarge ? services.share(entry.record, session.pointee.tenant).block : block
                defer { if isLarge { block?.release() } }
                if let block, let download = makeDownload(entry, block, session) {
                    stored.wait(WaitingPush(entry, nil, download))
                    sendWaiting(stored, session)
                    return session.pointee.phase == .live
                } else if !stored.hasWaiting, !stored.isDownloading,
                    session.pointee.mayPush(entry.sequence, entry.flags),
                    !session.pointee.flags.contains(.checksDelivery)
                        || !accessChecker.holdsForReview(entry, session)
                {
                    push(entry, block, stored, session)
                    return session.pointee.phase == .live
                } else if entry.sequence == 0,
                    stored.isWaitingFull || services.output.memory.isFull(session.pointee.tenant)
                {
                    dropUnsent(entry, session)
                } else {
                    block?.retain()
                    let record = HeldRecord(block ?? SharedBlock.copy(of: entry.record))
                    services.output.memory.charge(record.block, to: session.pointee.tenant)
                    stored.wait(WaitingPush(entry, record))
                }
                return true
            }
            if stored.bytesPushed >= stored.bytesGranted { markAcknowledging(session) }
        }
    }

    /// Drops a QoS 0 message for a client whose backlog is already too large.
    private func dropUnsent(_ entry: PushedEntry, _ session: SessionHandle) {
        services.reportSlowConsumer(session)
        services.drop(
            .slowConsumer, Message(record: entry.record, tenant: session.pointee.tenant), session)
        finishStored(0, size: entry.record.count, session)
    }

    func sendWaiting(_ stored: StoredState, _ session: SessionHandle) {
        while let entry = stored.waiting.first, session.pointee.phase == .live,
            !stored.isDownloading, session.pointee.mayPush(entry.sequence, entry.flags)
        {
            if entry.check?.verdict == .pending { return }
            if entry.check?.verdict == .skip {
                skipOutdated(entry, stored, session)
                continue
            }
            if let download = entry.download, download.cachedRecord == nil {
                return readSlice(of: download, session)
            }
            if session.pointee.flags.contains(.checksDelivery) {
                var isHeld = false
                entry.withView { view, _ in isHeld = accessChecker.holdsForReview(view, session) }
                if isHeld { return }
            }
            stored.removeFirstWaiting()
            stored.download = entry.download
            entry.withView { push($0, $1, stored, session) }
            // The message was dropped instead.
            if stored.download?.position == 0 { stored.download.take()?.cancel() }
        }
    }

    private func push(
        _ entry: PushedEntry, _ block: SharedBlock?, _ stored: StoredState,
        _ session: SessionHandle
    ) {
        let sequence = entry.sequence
        if entry.flags.owesPubrel {
            session.pointee.windows.openOutbound(sequence, .awaitsPubcomp)
            services.sendAcknowledgement(
                .pubrel, session, packetID: OutboundWindow.packetID(of: sequence),
                reasonCode: .success)
            return
        }
        let qos = QoS(rawValue: entry.flags.qos) ?? .atMostOnce
        let record = entry.record
        var identifiers = entry.subscriptionIDs
        let mark = OrderedGroupMark.remove(from: &identifiers)
        // An earlier connection has got such a message directly.
        let earlier = DirectMark(identifiers: identifiers)
        if earlier != nil { identifiers = .init(rebasing: identifiers[DirectMark.wordCount...]) }
        let leasedID = earlier.flatMap { direct.reuseID(of: $0, stored, session) }
        var message = Message(record: record, tenant: session.pointee.tenant, block: block)
        // Replayed messages, which have no version, were already counted when they were
        // proposed.
        if sequence >= stored.firstLive, !entry.flags.retain || message.retainVersion != 0 {
            stored.depthEstimate.add(record.count)
        }
        let options = Delivery(
            qos: qos, retain: entry.flags.retain,
            subscriptionIDs: SubscriptionIDs(identifiers),
            dup: qos != .atMostOnce && entry.flags.isRedelivery || earlier != nil,
            packetID: leasedID ?? OutboundWindow.packetID(of: sequence))
        defer { options.subscriptionIDs.free() }
        if qos != .atMostOnce, leasedID == nil {
            session.pointee.windows.openOutbound(
                sequence, qos == .atLeastOnce ? .awaitsPuback : .awaitsPubrec)
        }
        let isOvertaken = entry.flags.retain && isOvertaken(message, stored, session)
        var isReturned = false
        if let mark, !isOvertaken {
            isReturned = services.callUp { $0.returnIfDenied(&message, entry, mark: mark, session) }
        }
        let isSent =
            !isOvertaken && !isReturned && permitsDelivery(message, qos, session)
            && !(message.retainVersion != 0 && wasReplayed(message, qos, session)
                && !stored.awaitsReplay(of: message.topicName, services.hash))
            && !isTooSlow(message, qos, session)
            && write(&message, options, to: session)
        if isSent, message.retainVersion != 0, !stored.replayed.isEmpty {
            stored.replayed.recordLive(
                services.hash.hash(message.topicName), version: message.retainVersion)
        }
        stored.sentThrough = max(stored.sentThrough, sequence)
        if let leasedID { direct.recordResent(leasedID, sequence, isSent: isSent, stored, session) }
        if qos == .atMostOnce || !isSent {
            session.pointee.windows.finishOutbound(sequence)
            finishStored(sequence, size: record.count, session)
        } else {
            stored.openSizes.insert(sequence, size: record.count)
        }
    }

    /// Whether a retained message that was replayed into the queue has been superseded by a newer
    /// message on its topic. Only live copies have a version.
    private func isOvertaken(
        _ message: borrowing Message, _ stored: StoredState, _ session: SessionHandle
    ) -> Bool {
        guard message.retainVersion == 0, !stored.replayed.isEmpty else { return false }
        let topic = services.hash.hash(message.topicName)
        guard stored.replayed.end(topic) else { return false }
        // The copy is not sent, so the same message is not a duplicate if it now arrives live.
        replayedVersions.forget(replayKey(topic, session))
        return true
    }
}
