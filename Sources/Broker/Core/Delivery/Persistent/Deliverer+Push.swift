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
        // The first packet must be CONNACK [MQTT-3.2.0-1].
        guard session.pointee.windows.isStored, session.pointee.phase != .attaching,
            session.pointee.phase != .subscribing,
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

    /// The same for a push whose last entry may have its record attached.
    func receivePush(_ bytes: RawSpan, attached: LargeRecord, from sender: WorkerAddress) {
        guard var message = bytes.withUnsafeBytes({ PushedEntries($0) }) else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        let last = message.removeLast(attaching: attached.bytes)
        receive(message, nil, from: sender)
        if let last { receive(last, borrowing: attached, from: sender) }
    }

    private func receive(
        _ message: PushedEntries, borrowing record: LargeRecord, from sender: WorkerAddress
    ) {
        pushedRecord = record
        receive(message, nil, from: sender)
        pushedRecord = nil
    }

    /// Handles a push of one entry that the queues of several sessions share. Sessions that can
    /// send it immediately share one copy of its record.
    func receiveSharedPush(
        _ bytes: RawSpan, attached: LargeRecord? = nil, from sender: WorkerAddress
    ) {
        let push = PushedEntries.shared(bytes.borrowedBytes, attached: attached?.bytes)
        guard let (record, messages) = push else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        if let attached, messages.count == 1 {
            return receive(messages[0], borrowing: attached, from: sender)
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
        guard let session = services.find(SessionRef(token: message.connectionToken)) else {
            return countMissed(message)
        }
        guard session.pointee.ownerEpoch == message.ownerEpoch,
            let stored = session.pointee.stored
        else { return }
        services.storageReads.end(session)
        let isInOrder = stored.senders.recordPush(from: sender)
        message.forEach { entry in
            if entry.sequence == 0, !isInOrder {
                services.metrics[.deliveriesLost] &+= 1
                return true
            }
            guard stored.take(entry) else { return true }
            if !entry.subscriptionIDs.isEmpty,
                let mark = DirectMark(identifiers: entry.subscriptionIDs),
                direct.takeCopy(mark, entry, stored, session)
            {
                return session.pointee.phase != .closing
            }
            if MessageRecord.hasRetainFlag(entry.record), holdsForCheck(entry, stored, session) {
                return session.pointee.phase != .closing
            }
            let isLarge = block == nil && entry.record.count >= WorkerLimits.sharedPayloadMin
            if isLarge, borrow(entry, stored, session) { return session.pointee.phase != .closing }
            let block =
                isLarge ? services.share(entry.record, session.pointee.tenant).block : block
            defer { if isLarge { block?.release() } }
            if let block, let download = makeDownload(entry, block, session) {
                stored.wait(WaitingPush(entry, nil, download))
                sendWaiting(stored, session)
                return session.pointee.phase != .closing
            }
            let isFirst = !stored.hasWaiting && !stored.isDownloading
            if isFirst, push(entry, block, isWaiting: false, stored, session) {
                return session.pointee.phase != .closing
            }
            keep(entry, block, stored, session)
            // That starts the review of its topic, if the entry waits for one.
            if isFirst { sendWaiting(stored, session) }
            return session.pointee.phase != .closing
        }
        if stored.bytesPushed >= stored.bytesGranted { markAcknowledging(session) }
    }

    /// Counts the QoS 0 messages for a connection that has closed, which its inbox learns only from
    /// the detach. The other entries are still in their queue.
    @inline(never)
    private func countMissed(_ message: PushedEntries) {
        message.forEach { entry in
            guard entry.sequence == 0,
                let tenant = services.tenants.register(
                    tenantOf: Message(record: entry.record, tenant: TenantSlot(0)))
            else { return true }
            services.countDrop(.offlineQoS0, kind: .storedDropped, tenant) {
                services.record(tenant, []) { .session(.storedDropped(reason: .offlineQoS0)) }
            }
            return true
        }
    }

    /// Makes an entry wait. A QoS 0 message that is not stored is dropped instead if the client's
    /// backlog is already too large.
    @inline(never)
    private func keep(
        _ entry: PushedEntry, _ block: SharedBlock?, _ stored: StoredState,
        _ session: SessionHandle
    ) {
        let tenant = session.pointee.tenant
        if entry.sequence == 0, stored.isWaitingFull || services.output.memory.isFull(tenant) {
            services.reportSlowConsumer(session)
            services.drop(.slowConsumer, Message(record: entry.record, tenant: tenant), session)
            return finishStored(0, size: entry.record.count, session)
        }
        block?.retain()
        let record = HeldRecord(block ?? SharedBlock.copy(of: entry.record))
        services.output.memory.charge(record.block, to: tenant)
        stored.wait(WaitingPush(entry, record))
    }

    func sendWaiting(_ stored: StoredState, _ session: SessionHandle) {
        while let entry = stored.waiting.first, session.pointee.phase == .live,
            !stored.isDownloading,
            entry.flags.owesPubrel
                || services.hasRoom(
                    for: entry.flags.level, by: .push(sequence: entry.sequence), session)
        {
            if entry.check?.verdict == .pending { return }
            if entry.check?.verdict == .skip {
                skipOutdated(entry, stored, session)
                continue
            }
            if let download = entry.download, !download.hasBytes {
                return readSlice(of: download, session)
            }
            var isTaken = false
            entry.withView { isTaken = push($0, $1, isWaiting: true, stored, session) }
            guard isTaken else { return }
            // The message was dropped instead.
            if stored.download?.position == 0 { stored.download.take()?.cancel() }
        }
    }

    /// Sends or finishes the session's oldest unsent entry. Returns false if it must wait.
    /// `isWaiting` means that it is the first of `StoredState.waiting`.
    private func push(
        _ entry: PushedEntry, _ block: SharedBlock?, isWaiting: Bool, _ stored: StoredState,
        _ session: SessionHandle
    ) -> Bool {
        if entry.flags.owesPubrel {
            return pushRelease(entry.sequence, isWaiting: isWaiting, stored, session)
        }
        let (sequence, qos) = (entry.sequence, entry.flags.level)
        var identifiers = entry.subscriptionIDs
        let group = OrderedGroupMark.remove(from: &identifiers)
        // An earlier connection has got such a message directly.
        let earlier = identifiers.isEmpty ? nil : DirectMark(identifiers: identifiers)
        if earlier != nil { identifiers = .init(rebasing: identifiers[DirectMark.wordCount...]) }
        var message = Message(record: entry.record, tenant: session.pointee.tenant, block: block)
        let delivery = Delivery(
            qos: qos, retain: entry.flags.retain, subscriptionIDs: SubscriptionIDs(identifiers),
            dup: qos != .atMostOnce && entry.flags.isRedelivery || earlier != nil)
        defer { delivery.subscriptionIDs.free() }
        accessChecker.recordPush(of: sequence, session)
        let verdict = verdict(
            on: &message, delivery, by: .push(sequence: sequence), for: session,
            orOrderedGroup: group)
        switch verdict {
        case .wait(.review) where isWaiting:
            accessChecker.reviewTopic(of: &message, sequence: sequence, qos, session)
            return false
        // The entry of a client that is about to be disconnected stays for its next connection.
        case .wait, .refuse(.loginRevoked): return false
        case .send, .refuse: break
        }
        if isWaiting { stored.beginFirstWaiting() }
        // Replayed messages, which have no version, were already counted when they were
        // proposed.
        if sequence >= stored.firstLive, !entry.flags.retain || message.retainVersion != 0 {
            stored.depthEstimate.add(entry.record.count)
        }
        stored.sentThrough = max(stored.sentThrough, sequence)
        if entry.flags.retain || message.retainVersion != 0,
            isSuperseded(&message, entry, mayRead: verdict.denial == nil, stored, session)
        {
            finishStored(sequence, size: entry.record.count, session)
        } else if case .send(let permit) = verdict {
            send(&message, permit, entry, earlier, stored)
        } else if case .refuse(let refusal) = verdict {
            finishRefused(&message, for: refusal, entry, group: group, session)
        }
        return true
    }

    /// Resumes the QoS 2 exchange of an entry whose PUBREC an earlier connection has sent.
    private func pushRelease(
        _ sequence: UInt64, isWaiting: Bool, _ stored: StoredState, _ session: SessionHandle
    ) -> Bool {
        guard session.pointee.phase != .subscribing,
            session.pointee.windows.outbound.hasRoom(for: sequence)
        else { return false }
        if isWaiting { stored.beginFirstWaiting() }
        session.pointee.windows.openOutbound(sequence, .awaitsPubcomp)
        services.sendAcknowledgement(
            .pubrel, session, packetID: OutboundWindow.packetID(of: sequence), reasonCode: .success)
        return true
    }

    /// `earlier` is the mark of a message that an earlier connection has got directly.
    @inline(__always)
    private func send(
        _ message: inout Message, _ permit: DeliveryPermit, _ entry: PushedEntry,
        _ earlier: DirectMark?, _ stored: StoredState
    ) {
        let (session, qos, sequence) = (permit.session, permit.delivery.qos, entry.sequence)
        let reusedID = earlier.flatMap { direct.reuseID(of: $0, for: sequence, stored, session) }
        if qos != .atMostOnce, reusedID == nil {
            session.pointee.windows.openOutbound(
                sequence, qos == .atLeastOnce ? .awaitsPuback : .awaitsPubrec)
        }
        allowBurst(&message, qos, session)
        write(&message, permit, packetID: reusedID ?? OutboundWindow.packetID(of: sequence))
        if message.retainVersion != 0, !stored.replayed.isEmpty {
            stored.replayed.recordLive(
                services.hash.hash(message.topicName), version: message.retainVersion)
        }
        if qos == .atMostOnce {
            finishStored(sequence, size: entry.record.count, session)
        } else {
            stored.openSizes.insert(sequence, size: entry.record.count)
        }
    }

    /// Finishes an entry without sending it. `group` is its `OrderedGroupMark`, if it has one.
    @inline(never)
    private func finishRefused(
        _ message: inout Message, for refusal: DeliveryVerdict.Refusal, _ entry: PushedEntry,
        group: UInt32?, _ session: SessionHandle
    ) {
        if entry.flags.level == .exactlyOnce, let stored = session.pointee.stored,
            stored.transferred.isEmpty
        {
            stored.marks.insert(.refusedEarly)
        }
        var isReturned = false
        if refusal.deniesAccess, let membership = session.pointee.membership(mark: group) {
            isReturned = services.callUp {
                $0.returnDenied(&message, entry, to: membership, session)
            }
        }
        if !isReturned, case .outsideMountPoint = refusal,
            keepOutside(&message, entry, group: group, session)
        {
            return
        }
        if !isReturned { drop(&message, for: refusal, session) }
        finishStored(entry.sequence, size: entry.record.count, session)
    }

    /// Whether the client has had this retained message, or a newer one on its topic.
    @inline(never)
    private func isSuperseded(
        _ message: inout Message, _ entry: PushedEntry, mayRead: Bool, _ stored: StoredState,
        _ session: SessionHandle
    ) -> Bool {
        if entry.flags.retain, isOvertaken(message, stored, session) { return true }
        return mayRead && message.retainVersion != 0
            && wasReplayed(message, entry.flags.level, session)
            && !stored.awaitsReplay(of: message.topicName, services.hash)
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

extension PushFlags {
    @inline(__always)
    var level: QoS { QoS(rawValue: qos) ?? .atMostOnce }
}
