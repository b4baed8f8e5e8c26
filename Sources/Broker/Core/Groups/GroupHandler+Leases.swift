import Base
import Inbox
import KV
import MQTT
import Policy

/// Handles messages that group inboxes lease to members on this worker. A message is sent to the
/// client, or inserted into the member's inbox if it is QoS 2 for a persistent session. The lease
/// is acknowledged after the client has acknowledged the message.
///
/// ```
///   groupPush -> receiveLease -> QoS 0: sent, acknowledged
///                            \-> QoS 1: sent, acknowledged on PUBACK
///                            \-> QoS 2: take -> taken
///                                         -> transient: sent, acknowledged on PUBREC
///                                        \-> persistent: transfer -> transferred
/// ```
/// A message that was published with QoS 2, or with QoS 0 and then stored, is taken first even if
/// it is sent with QoS 0. Otherwise a new leader would lease it again, and it must never be
/// delivered twice (MQTT 5.0, 3.8.4). A message that a former member has taken is first transferred
/// to that member; see `InboxMachine+Takes`.
extension GroupHandler {
    /// Handles messages that a group's inbox has leased to a member on this worker.
    /// `attached` is the record of the only entry, if the frame lacks it.
    func handlePush(_ body: RawSpan, attached: [UInt8]? = nil) {
        let bytes = body.borrowedBytes
        guard
            let push = attached == nil
                ? GroupPushMessage.decode(bytes) : Self.decodePush(bytes, attaching: attached)
        else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        let member = SessionRef(token: push.connectionToken)
        if services.find(member) == nil { resendFinalCredit(push) }
        services.withSession(member) { session in
            guard let share = session.pointee.cold?.share,
                let membership = share.membership(group: push.group)
            else { return }
            if services.clock.readTime >= groupMembers.unfencedUntil,
                membership.hasKeys(services.options)
            {
                if groupMembers.hold((body.array, attached), for: membership) { return }
                return services.disconnect(
                    session, .serverBusy, .disconnect(.serverBusy(reason: "no lease")))
            }
            services.metrics[.groupPushes] &+= UInt64(push.entries.count)
            guard membership.leader.acceptsPush(in: push.term) else {
                services.metrics[.deliveriesLost] &+= UInt64(
                    push.entries.count { $0.sequence == 0 })
                return
            }
            for entry in push.entries
            where entry.sequence == 0 || push.term ?? .max >= membership.leader.claimedTerm {
                receiveLease(entry, of: push, membership, share, session)
                guard session.pointee.phase == .live else { return }
            }
        }
    }

    /// Changing a push makes the compiler copy it, which one without an attachment must not pay.
    @inline(never)
    private static func decodePush(_ bytes: UnsafeRawBufferPointer, attaching record: [UInt8]?)
        -> GroupPushMessage?
    {
        var push = GroupPushMessage.decode(bytes)
        if let record, push?.entries.isEmpty == false { push?.entries[0].record = record }
        return push
    }

    /// Handles a push for a closed connection, whose final credit may have been lost. The final
    /// credit is resent only after the group has committed the connection's acknowledgements.
    /// Otherwise QoS 1 messages could be delivered twice.
    private func resendFinalCredit(_ push: GroupPushMessage) {
        let finalCredit = GroupCreditMessage(
            group: push.group, member: [], connectionToken: push.connectionToken, credit: 0)
        if let lastFinalCredit, lastFinalCredit == (finalCredit, services.operations.retrySerial) {
            return
        }
        sendLater(finalCredit)
    }

    private func sendLater(_ finalCredit: GroupCreditMessage) {
        services.retryLater { [self] in
            let isEarly = services.groupAcknowledgements.isClosing(finalCredit.connectionToken)
            isEarly ? sendLater(finalCredit) : sendGroupCredit(finalCredit)
        }
        lastFinalCredit = (finalCredit, services.operations.retrySerial)
    }

    private func receiveLease(
        _ entry: PushMessage.Entry, of push: GroupPushMessage, _ membership: GroupMembership,
        _ share: ShareState, _ session: SessionHandle
    ) {
        membership.newestPushed = max(membership.newestPushed, entry.sequence)
        if !entry.subscriptionIDs.isEmpty,
            let mark = DirectMark(identifiers: entry.subscriptionIDs),
            deliverer.direct.takeCopy(mark, lease: entry.sequence, membership, session)
        {
            return
        }
        // A new leader leases a message again while the member has it.
        guard membership.held.isEmpty || !membership.held.contains(entry.sequence) else { return }
        let published = entry.flags.level
        let delivery = membership.delivery(published, retain: entry.flags.retain)
        let mayRepeat = published == .atLeastOnce || delivery.qos == .atLeastOnce
        let mustTake = !mayRepeat && entry.sequence != 0 || push.formerTaker != nil
        if delivery.qos == .atMostOnce, !mustTake {
            return deliverUntaken(entry, delivery, membership, session)
        }
        // A message that the member has taken can no longer go to another.
        if !membership.isGranted || accessChecker.mayDenyDelivery(to: session),
            !isAdmitted(entry, delivery, membership, session)
        {
            return
        }
        membership.held.insert(entry.sequence)
        membership.leader.recordLease(entry.sequence, isAlone: entry.flags.isRedelivery)
        if entry.flags.isRedelivery, delivery.qos == .atLeastOnce { beginIsolation(share, session) }
        let lease = GroupLease(
            membership: membership, incarnation: push.incarnation, sequence: entry.sequence,
            qos: delivery.qos, retain: delivery.retain,
            record: entry.record.withUnsafeBytes {
                self.services.share($0, session.pointee.tenant).block
            })
        if mustTake || published == .exactlyOnce { share.orderedLeases.append(lease) }
        if mustTake {
            membership.openTakes += 1
            lease.formerTaker = push.formerTaker
            lease.formerTaker == nil ? take(lease) : transfer(lease)
        } else if lease.line != nil {
            membership.openTakes += 1
            settle(lease, isGranted: true)
        } else {
            carryOut(lease, session)
        }
    }

    @inline(never)
    private func isAdmitted(
        _ entry: PushMessage.Entry, _ delivery: Delivery, _ membership: GroupMembership,
        _ session: SessionHandle
    ) -> Bool {
        entry.record.withUnsafeBytes {
            var message = Message(record: $0, tenant: session.pointee.tenant)
            return admit(&message, entry, delivery, by: .admission, membership, session) != nil
        }
    }

    /// Returns the verdict on a lease, or nil if the lease is left to the other members.
    @inline(__always)
    private func admit(
        _ message: inout Message, _ entry: PushMessage.Entry, _ delivery: Delivery,
        by way: DeliveryWay, _ membership: GroupMembership, _ session: SessionHandle
    ) -> DeliveryVerdict? {
        if membership.isGranted {
            let verdict = verdict(on: &message, delivery, by: way, for: membership, session)
            guard let denial = verdict.denial else { return verdict }
            // The end of its connection passes all of its leases on.
            if denial == .loginRevoked {
                accessChecker.disconnectUnauthorized(session)
                return nil
            }
        }
        refuseLease(&message, entry, membership, session)
        return nil
    }

    /// Delivers a message with QoS 0 that may be repeated, or that the inbox has not stored.
    @inline(never)
    private func deliverUntaken(
        _ entry: PushMessage.Entry, _ delivery: Delivery, _ membership: GroupMembership,
        _ session: SessionHandle
    ) {
        entry.record.withUnsafeBytes { record in
            var message = Message(record: record, tenant: session.pointee.tenant)
            guard let verdict = admit(&message, entry, delivery, by: .lease, membership, session)
            else { return }
            deliverer.follow(verdict, &message, delivery, session)
            guard entry.sequence != 0 else { return }
            membership.finishedCount += 1
            services.groupAcknowledgements.add(membership, entry.sequence, .acknowledged)
        }
    }

    func take(_ lease: GroupLease) {
        let membership = lease.membership
        var command = GroupTakeCommand(
            group: membership.group, member: membership.name,
            sequences: [lease.sequence])
        command.isTransfer = lease.isTransfer && sendBuffer.versions.active.settlesTransfers
        command.formerTaker = lease.formerTaker ?? []
        let isAccepted = services.propose(
            .inbox, membership.routingKey, .groupTake(lease)
        ) { InboxCommand.groupTake(command).encode(into: &$0) }
        if !isAccepted { services.retryLater { [self] in take(lease) } }
    }

    /// Handles the response to a take command, which assigns the message to this member. A nil
    /// `result` means that the inbox rejected the command, because the group no longer exists or no
    /// longer has this member.
    func taken(_ lease: GroupLease, _ result: BatchResult?, isDone: Bool) {
        guard isDone else { return services.retryLater { [self] in take(lease) } }
        settle(lease, isGranted: result?.statuses.first == .ok)
    }

    private func settle(_ lease: GroupLease, isGranted: Bool) {
        lease.isGranted = isGranted
        guard let line = lease.line else { return finishTake(lease) }
        while let next = line.removeFirstIfSettled() { finishTake(next) }
    }

    private func finishTake(_ lease: GroupLease) {
        let membership = lease.membership
        membership.openTakes -= 1
        defer {
            if membership.isLeaving { leaveWhenSettled(membership) }
            sendFinalCredit(of: membership)
        }
        guard lease.isGranted == true else {
            membership.held.remove(lease.sequence)
            if lease.formerTaker == nil { countIfExpired(lease.record) }
            return
        }
        // A persistent member gets QoS 2 through its own inbox, whatever the state of the
        // connection.
        if lease.isTransfer { return transfer(lease) }
        guard let session = services.find(membership.session), session.pointee.phase == .live else {
            // Nothing was sent, so the message can go to another member.
            services.groupAcknowledgements.add(membership, lease.sequence, .released)
            return
        }
        carryOut(lease, session)
    }

    /// Counts a leased message that will not be sent, if it has expired. Its group does not.
    @discardableResult
    func countIfExpired(_ record: SharedBlock) -> Bool {
        var message = Message(record: record.bytes, tenant: TenantSlot(0), block: record)
        guard message.remainingSeconds(services.messageTime) == 0,
            let tenant = services.tenants.register(tenantOf: message)
        else { return false }
        message.tenant = tenant
        router.dropBeforeReceivers(.expired, message, 1, because: DropReason.expired.cause)
        return true
    }

    /// Delivers a leased message that now belongs to this member.
    private func carryOut(_ lease: GroupLease, _ session: SessionHandle) {
        var message = Message(
            record: lease.record.bytes, tenant: session.pointee.tenant, block: lease.record)
        let delivery = lease.membership.delivery(lease.qos, retain: lease.retain)
        let verdict = verdict(on: &message, delivery, by: .lease, for: lease.membership, session)
        guard verdict.denial == nil, let share = session.pointee.cold?.share else {
            // The rules have changed since the lease came. Nothing was sent, so the message can go
            // to another member.
            return services.groupAcknowledgements.add(lease.membership, lease.sequence, .released)
        }
        deliverer.beginMessage()
        deliverer.shareFrames(false)
        if lease.qos == .atMostOnce {
            deliverer.follow(verdict, &message, delivery, session)
            return services.groupAcknowledgements.add(
                lease.membership, lease.sequence, .acknowledged)
        }
        lease.record.retain()
        let flight = SharedInFlightMessage(
            membership: lease.membership, sequence: lease.sequence, qos: lease.qos,
            record: lease.record)
        follow(verdict, &message, delivery, flight, share, session)
    }

    /// Inserts a leased QoS 2 message into the member's own inbox, where it is pushed, resumed and
    /// released like any other message. The insert has its own source identity, so a retry is
    /// deduplicated. It never evicts other messages. If the inbox is full, the lease waits and the
    /// group's later messages go to other members.
    func transfer(_ lease: GroupLease) {
        guard let destination = lease.destination else { return settle(lease, isGranted: false) }
        let membership = lease.membership
        let source = OutboxSource(
            identity: PendingSources.identity(
                ofEntry: lease.sequence, inGroup: membership.group.clientID),
            origin: lease.incarnation, sequence: 1)
        let message = Message(
            record: lease.record.bytes, tenant: TenantSlot(0), block: lease.record)
        guard let slot = services.tenants.register(tenantOf: message) else { return }
        inserts.begin(
            tenant: membership.group.tenant, source: source,
            expiry: message.remainingSeconds(services.messageTime), terms: router.insertTerms(slot))
        // The options of a former taker's subscription are not known.
        let isOwn = lease.isGranted == true
        let retain = isOwn && lease.retain
        var identifiers = isOwn && membership.subscriptionID != 0 ? [membership.subscriptionID] : []
        // The entry may wait behind the member's own backlog. If the session ends first, the mark
        // takes it back to the group.
        if sendBuffer.versions.active.settlesTransfers
            || InboxKeys.isOrderedGroup(membership.group.clientID)
        {
            identifiers.append(OrderedGroupMark.of(membership.group.clientID))
        }
        destination.clientID.withUnsafeBytes { clientID in
            let receiver = StoredReceiver(
                clientID: clientID, incarnation: destination.incarnation, maximumQoS: .exactlyOnce,
                retainAsPublished: retain, subscriptionIDs: identifiers)
            let options = DeliveryOptions(
                qos: QoS.exactlyOnce.rawValue, retain: retain, sparesOthers: true)
            inserts.add(receiver, options, message, by: client)
        }
        inserts.forEach { batch in
            let task = InsertTask(tracker: nil, tenant: slot, receivers: batch.receivers)
            task.lease = lease
            if !router.propose(batch, task) { services.retryLater { [self] in transfer(lease) } }
        }
    }

    /// Handles the outcome of a transfer to the member's own inbox. Transferred leases are
    /// acknowledged to the group only after the client has finished as many messages. This keeps a
    /// slow member from draining the group's inbox into its own.
    func transferred(_ lease: GroupLease, _ outcome: InsertOutcome?, _ task: InsertTask) {
        // The message may already be stored. Retrying is safe, because the inbox deduplicates it.
        guard let outcome else { return services.retryLater { [self] in transfer(lease) } }
        guard lease.isGranted == true else { return transferredToFormerTaker(lease, outcome, task) }
        let stored = services.find(lease.membership.session).flatMap { $0.pointee.stored }
        switch outcome {
        case .stored, .storedCongested:
            // The push may precede this result. If it was refused, nothing is left to finish.
            if let stored, !stored.isIdle || !stored.marks.contains(.refusedEarly) {
                stored.marks.remove(.refusedEarly)
                stored.transferred.append((lease.membership, lease.sequence))
            } else {
                lease.membership.finishedCount += 1
                services.groupAcknowledgements.add(lease.membership, lease.sequence, .acknowledged)
            }
        case .droppedFullMessages, .droppedFullBytes, .droppedOverBudget, .droppedAbandoned,
            .rejected:
            // If the connection has closed, the taken message is leased again to the member's next
            // connection.
            guard let stored else { return }
            guard lease.record.count > stored.limits.bytesMax else { return wait(lease, stored) }
            router.reportOverflow(task, 0, isOldest: false, 1)
            services.groupAcknowledgements.add(lease.membership, lease.sequence, .acknowledged)
        case .expired:
            router.countStored(.expired, task, 1)
            services.groupAcknowledgements.add(lease.membership, lease.sequence, .acknowledged)
        case .duplicate, .storedDroppingOldest, .qos0NotQueued, .qos0Offline:
            // The client's queue did not grow, so no additional client acknowledgement will release
            // this lease.
            services.groupAcknowledgements.add(lease.membership, lease.sequence, .acknowledged)
        case .noSession where sendBuffer.versions.active.settlesTransfers:
            // The member's leave passes the entry on. A late release would undo another's take.
            lease.membership.held.remove(lease.sequence)
        case .noSession, .denied, .filtered:
            services.groupAcknowledgements.add(lease.membership, lease.sequence, .released)
        }
        guard let stored, stored.refused.first === lease else { return }
        stored.refused.removeFirst()
        stored.refusedPause = 0
        transferRefused(lease.membership.session)
    }

    private func transferredToFormerTaker(
        _ lease: GroupLease, _ outcome: InsertOutcome, _ task: InsertTask
    ) {
        switch outcome {
        case .noSession:
            CoverageMark.takeReplaced.reach()
            return take(lease)
        case .droppedFullMessages, .droppedFullBytes, .droppedOverBudget, .droppedAbandoned,
            .rejected:
            // The other session may never make room, and this member's later leases are waiting.
            router.reportOverflow(task, 0, isOldest: false, 1)
        case .expired: router.countStored(.expired, task, 1)
        case .duplicate: CoverageMark.transferRepeated.reach()
        case .stored, .storedCongested, .storedDroppingOldest, .qos0NotQueued, .qos0Offline,
            .denied, .filtered:
            break
        }
        services.groupAcknowledgements.add(lease.membership, lease.sequence, .acknowledged)
        settle(lease, isGranted: false)
    }

    /// Schedules a retry because the member's own inbox is full. The member keeps the lease, so
    /// later messages go to other members.
    private func wait(_ lease: GroupLease, _ stored: StoredState) {
        if stored.refused.first !== lease { stored.refused.append(lease) }
        guard stored.refused.first === lease else { return }
        // Each attempt is written to the Raft log, so back off exponentially.
        stored.refusedPause = min(stored.refusedPause * 2 + 1, WorkerLimits.refusedPauseMax)
        services.retryLater(skipping: stored.refusedPause) {
            [self, member = lease.membership.session] in
            transferRefused(member)
        }
    }

    /// Retries the first transfer that the member's full inbox rejected.
    func transferRefused(_ member: SessionRef) {
        guard let stored = services.find(member)?.pointee.stored, let lease = stored.refused.first
        else { return }
        transfer(lease)
    }

    // MARK: Acknowledging

    /// Called at the end of the turn. Proposes one command for each membership whose
    /// acknowledgements cannot wait for another write.
    func flushGroupAcknowledgements() {
        for membership in services.groupAcknowledgements.take() {
            membership.marks.remove(.due)
            if !holdAcknowledgements(of: membership) { flushAcknowledgements(of: membership) }
            updateCredit(membership)
            if membership.leader.awaitsAcknowledgement {
                services.withSession(membership.session) { reviewIsolation($0) }
            }
        }
    }

    private func holdAcknowledgements(of membership: GroupMembership) -> Bool {
        guard let session = services.find(membership.session), let stored = session.pointee.stored,
            membership.mayHoldAcknowledgements(
                receiveMaximum: Int(session.pointee.windows.receiveMaximum), stored.limits)
        else { return false }
        if membership.marks.contains(.held) { return true }
        let key = membership.routingKey
        guard let range = key.withRawSpan({ client.range(.inbox, at: $0) }) else {
            return false
        }
        membership.marks.insert(.held)
        deliverer.hold(.member(membership), in: range)
        return true
    }

    func flushAcknowledgements(of membership: GroupMembership) {
        let entries = membership.acknowledgements
        guard !entries.isEmpty else { return }
        membership.acknowledgements = []
        membership.finished = FinishedEntries()
        let command = AcknowledgeCommand(
            tenant: membership.group.tenant,
            items: [
                AcknowledgeCommand.Item(
                    group: membership.group.clientID, memberToken: membership.session.token,
                    entries: entries)
            ])
        membership.openAcknowledgements += 1
        let isAccepted = services.propose(
            .inbox, membership.routingKey,
            .groupAcknowledge(membership, entries)
        ) { InboxCommand.acknowledge(command).encode(into: &$0) }
        if !isAccepted { groupAcknowledged(membership, entries, isDone: false) }
    }

    func groupAcknowledged(
        _ membership: GroupMembership, _ entries: [AcknowledgeCommand.Entry], isDone: Bool
    ) {
        membership.openAcknowledgements -= 1
        guard !isDone else {
            for entry in entries { membership.held.remove(entry.sequence) }
            if membership.isLeaving { leaveWhenSettled(membership) }
            return sendFinalCredit(of: membership)
        }
        membership.acknowledgements = entries + membership.acknowledgements
        services.retryLater { [services] in services.groupAcknowledgements.mark(membership) }
    }
}
