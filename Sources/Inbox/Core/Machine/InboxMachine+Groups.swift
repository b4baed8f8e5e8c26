import Base
import RangeAPI
import MQTT

/// Inboxes of shared groups. Messages that no member could accept are queued here and leased to
/// members as credit becomes available.
///
/// | QoS | before sending | connection ends | reason code 0x80 or above |
/// |---|---|---|---|
/// | 1 | leased | to another member [MQTT-4.8.2-4] | removed [MQTT-4.8.2-6] |
/// | 2 | taken, durably | stays with the member [MQTT-4.8.2-5] | removed [MQTT-4.8.2-6] |
/// | 2, not taken | leased | to another member | |
/// | 0 | sent round-robin to an online member, unlogged | | |
/// | 0, stored | taken, durably | stays with the member | |
///
/// A message that a member may not read goes to another member; see `GroupLeases`. So does a taken
/// one that a persistent member has never got; see `InboxMachine+Takes`.
///
/// A member's name is opaque here. It identifies one incarnation of a session, so the leave of an
/// earlier incarnation does not affect a later one.
///
/// Leases exist only on the leader. The members tell a new leader which messages they hold. If that
/// takes long, a QoS 1 message may go to a second member, but a taken QoS 2 message does not.
extension InboxMachine {
    func group(_ name: SessionName, _ output: MachineOutput) -> Int32? {
        let index = find(name)
        guard index >= 0, sessions[index].pointee.kind == .group else {
            output.result.append(status: .noSession)
            return nil
        }
        return index
    }

    /// Creates the group unless it exists.
    func openGroup(_ name: SessionName, _ position: ApplyPosition) -> Int32 {
        var index = find(name)
        if index < 0 { index = create(name, .residue) }
        if sessions[index].pointee.kind == .residue {
            setKind(index, .group)
            sessions.setIncarnation(index, newIncarnation(index, position))
        }
        return index
    }

    func groupJoin(
        _ command: GroupJoinCommand, _ position: ApplyPosition, _ output: MachineOutput
    ) {
        guard QueueRole(command.group.clientID).acceptsGroupJoin
        else { return output.result.append(status: .malformed) }
        let index = openGroup(command.group, position)
        let extras = extras(index)
        let session = sessions[index]
        if !extras.group.hasMember(command.member) {
            guard extras.group.members.count < (command.isSole ? 1 : InboxLimits.groupMembersMax)
            else {
                return output.result.append(status: .quotaExceeded)
            }
            // Beside connected members, no change of presence would end the wait.
            let isAttended = extras.group.hasConnectedMember && !extras.group.members.isEmpty
            if isAttended || session.pointee.declaration == nil, awaitsMembers(index) {
                stopAwaitingMembers(index)
            }
            extras.group.addMember(command.member)
            session.pointee.leases?.membersChanged()
            beginKey(index, .member, command.member)
            beginValue()
            put(output)
        }
        session.pointee.limits =
            session.pointee.declaration?.applied(to: command.limits) ?? command.limits
        updateGroupRoute(index, output)
        putMeta(index, output)
        output.result.append(status: .ok)
        output.result.append(bigEndian: session.pointee.incarnation)
    }

    func groupLeave(
        _ command: GroupLeaveCommand, _ position: ApplyPosition, _ output: MachineOutput
    ) {
        guard let index = group(command.group, output) else { return }
        if command.expectsMember {
            awaitReturn(of: command.member, to: index, output)
            awaitSuccessor(of: command.member, in: index)
        }
        if command.isConnected {
            sessions[index].pointee.leases?.remove(command.member, isBlameless: true)
        }
        let isDeclared = sessions[index].pointee.declaration != nil
        let left = removeMember(index, command.member, position, output)
        if left > 0 { dispatchGroup(index, output) }
        // A hand-over drops its messages for a group that reports no member.
        let isKept = version.settlesTransfers && isDeclared && collectsMessages(index)
        output.result.append(status: .ok)
        output.result.append(bigEndian: UInt64(max(left, isKept ? 1 : 0)))
    }

    /// Removes a member and returns the number of remaining members. If any remain, the caller must
    /// call `dispatchGroup`. Removing the last member ends the group.
    func removeMember(
        _ index: Int32, _ member: [UInt8], _ position: ApplyPosition, _ output: MachineOutput
    ) -> Int {
        let extras = extras(index)
        if extras.group.hasMember(member) {
            extras.group.removeMember(member)
            beginKey(index, .member, member)
            delete(output)
        }
        endTakes(index, of: member, output)
        let left = extras.group.members.count
        sessions[index].pointee.leases?.remove(member)
        if left == 0 { lastMemberLeft(index, position, output) }
        return left
    }

    /// A declared group outlives its members, and may keep its messages. Any other ends, unless it
    /// waits for a successor.
    func lastMemberLeft(_ index: Int32, _ position: ApplyPosition, _ output: MachineOutput) {
        let declaration = sessions[index].pointee.declaration
        if declaration == nil, !awaitsMembers(index) {
            if position.version.renewsMarksOfEndedGroups { renewSources(index, output) }
            return endGroup(index, output)
        }
        if awaitsMembers(index) {
            CoverageMark.groupAwaitsMembers.reach()
            extras(index).group.declared?.keptBacklogEnd = sessions[index].pointee.nextSequence
        } else if declaration?.keepsWithoutMembers == false {
            reportDropped(index, .groupEnded, removeQueue(index, output), output)
        }
        updateGroupRoute(index, output)
        extras(index).group.hasConnectedMember = false
        putCounters(index, output)
        putMeta(index, output)
        schedule(index)
    }

    /// Ends a group whose last member has left. The deduplication state for outbox messages is kept
    /// until they are done, because a publisher's range may resend one after new members have
    /// joined.
    private func endGroup(_ index: Int32, _ output: MachineOutput) {
        let dropped = removeQueue(index, output)
        reportDropped(index, .groupEnded, dropped, output)
        sessions[index].pointee.leases = nil
        extras(index).group.hasConnectedMember = false
        setKind(index, .residue)
        putCounters(index, output)
        schedule(index)
        putMetaOrRemove(index, output)
    }

    /// Makes an entry available again after a member has returned it unsent.
    func returnEntry(_ index: Int32, _ at: Int, _ output: MachineOutput) {
        guard let queue = sessions[index].pointee.queue else { return }
        let sequence = queue.entries[at].sequence
        if let leases = sessions[index].pointee.leases {
            leases.nextUnleased = min(leases.nextUnleased, sequence)
        }
        guard queue.entries[at].isReleased else { return }
        clearTaker(index, sequence, output)
        queue.returnEntry(at: at)
        schedule(index)
    }

    func endLease(_ index: Int32, _ sequence: UInt64) {
        sessions[index].pointee.leases?.forget(sequence)
    }

    /// Handles `MessageKind.groupCredit`.
    func groupCredit(
        _ credit: GroupCreditMessage, _ address: WorkerAddress, _ output: MachineOutput
    ) {
        let index = find(credit.group)
        guard index >= 0, sessions[index].pointee.kind == .group else { return }
        if credit.credit > 0 {
            guard extras(index).group.hasMember(credit.member) else { return }
            let leases =
                sessions[index].pointee.leases
                ?? GroupLeases(isOrdered: InboxKeys.isOrderedGroup(credit.group.clientID))
            sessions[index].pointee.leases = leases
            let queue = sessions[index].pointee.queue
            leases.setDeliveriesMax(Int(sessions[index].pointee.declaration?.deliveriesMax ?? 0))
            leases.grant(
                min(Int(credit.credit), GroupCreditMessage.creditMax), to: credit.member,
                address,
                token: credit.connectionToken, ownerEpoch: credit.ownerEpoch,
                fenced: fences.first { $0.node == address.node }?.epoch ?? LivenessEpoch(0)
            ) { queue?.index(of: $0) != nil }
            if let newest = credit.held.max() {
                leases.recordEarlierLease(newest, of: credit.member)
            }
            if !credit.clientID.isEmpty { leases.setClientID(credit.clientID, of: credit.member) }
            if credit.tag != .none { leases.setTag(credit.tag, of: credit.member) }
            leases.claim(credit.held.filter { queue?.index(of: $0) != nil }, for: credit.member)
            leases.recordAccess(credit, from: address) { queue?.index(of: $0) != nil }
        } else {
            sessions[index].pointee.leases?.remove(address, token: credit.connectionToken)
        }
        recordPresence(index, output)
        dispatchGroup(index, output)
    }

    @inline(__always)
    private func sendGroupPush(
        _ index: Int32, to address: WorkerAddress, token: UInt64, formerTaker: [UInt8]? = nil,
        _ output: MachineOutput, _ writeEntries: (inout ByteWriter) -> Void
    ) {
        let group = sessions[index]
        GroupPushMessage.send(
            tenant: tenants.name(group.pointee.tenant), groupID: group.pointee.bytes.clientID,
            incarnation: group.pointee.incarnation, to: address, token: token, term: leaderTerm,
            formerTaker: formerTaker, output.sendBuffer, writeEntries)
    }

    /// Pushes a QoS 0 message that is not stored to one online member.
    func pushUnloggedToMember(
        _ index: Int32, _ receiver: InsertReceiver, _ record: UnsafeRawBufferPointer,
        _ output: MachineOutput
    ) {
        let key = sessions[index].pointee.declaration?.tag(of: record) ?? .none
        guard let member = sessions[index].pointee.leases?.nextOnline(for: key) else {
            return reportDropped(index, .qos0Offline, 1, output)
        }
        guard hasMailCapacity(for: member.address, output) else {
            return reportDropped(index, .mailboxFull, 1, output)
        }
        // The member returns a message that it may not read, unless it is flagged as a redelivery.
        // If even this member is restricted, the message could otherwise circle for ever.
        let flags = PushFlags(
            qos: receiver.options.qos, retain: receiver.options.retain,
            isRedelivery: member.level != .full, owesPubrel: false)
        sendGroupPush(index, to: member.address, token: member.token, output) { writer in
            writer.append(bigEndian: UInt16(1))
            writer.append(bigEndian: UInt64(0))
            writer.append(flags.rawValue)
            writer.append(UInt8(0))
            writer.append(bytes32: record)
        }
    }

    /// During an owner resync, the members report what they hold from the former leader. A group
    /// without keys prefers duplicates to a long wait for that.
    private func mayLease(_ index: Int32) -> Bool {
        guard let start = resyncStart else { return leaderTerm != nil }
        return !sessions[index].pointee.hasKeys
            && time.milliseconds > start.milliseconds + InboxLimits.claimWaitMilliseconds
    }

    package func ownerResyncChanged(isRunning: Bool, output: MachineOutput) {
        resyncStart = isRunning && leaderTerm != nil ? time : nil
        for index in groupRecords.sorted() where !isRunning && sessions[index].pointee.leases != nil
        { dispatchGroup(index, output) }
    }

    /// Leases queued entries, oldest first, to members with free credit, and then reads their
    /// messages.
    func dispatchGroup(_ index: Int32, _ output: MachineOutput) {
        dropUnreadable(index, output)
        leaseNextPage(index, output)
        loadPagedEntries(index, output)
    }

    /// Proposes the removal of the entries that no member may read, and counts them as dropped.
    private func dropUnreadable(_ index: Int32, _ output: MachineOutput) {
        guard let leases = sessions[index].pointee.leases else { return }
        let extras = extras(index)
        let queue = sessions[index].pointee.queue
        // A member that is absent may be allowed to read them.
        let expected = expectsAnotherMember(index) ? 1 : 0
        var rest = leases.takeUnreadable(memberCount: extras.group.members.count + expected) {
            extras.group.taker(of: $0)
        }[...]
        reportDropped(index, .notAuthorized, rest.count { queue?.index(of: $0) != nil }, output)
        while !rest.isEmpty {
            let name = name(index)
            let entries = rest.prefix(InboxLimits.groupLeasesPerMember).map {
                AcknowledgeCommand.Entry(sequence: $0, kind: .acknowledged)
            }
            rest = rest.dropFirst(entries.count)
            let item = AcknowledgeCommand.Item(
                clientID: name.clientID, ownerEpoch: .none, entries: entries)
            let command = AcknowledgeCommand(tenant: name.tenant, items: [item])
            propose(.acknowledge(command), for: index, output)
        }
    }

    /// Leases a new entry without reading it from the store, if every earlier entry has been sent
    /// and a member has free credit. The push is then sent before the insert's result.
    func leaseAtApply(
        _ index: Int32, _ entry: SessionQueue.Entry, _ ids: UnsafeRawBufferPointer,
        _ record: UnsafeRawBufferPointer, _ output: MachineOutput
    ) -> Bool {
        sessions[index].pointee.leases?.advanceRuns(to: time)
        guard mayLease(index), let leases = sessions[index].pointee.leases, !leases.isReading,
            let queue = sessions[index].pointee.queue, queue.paged == nil, !isExpired(entry),
            queue.index(of: entry.sequence) == queue.firstIndex(atOrAfter: leases.nextUnleased),
            !leases.waits(entry.sequence, at: extras(index).group.declared?.barriers ?? []),
            case .member(let best) = leases.candidate(
                for: entry, awaited: extras(index).group.members)
        else { return false }
        // A copy of the whole member would retain each of its arrays.
        let (address, token) = (leases.members[best].address, leases.members[best].token)
        guard let record = output.attachIfLarge(record, to: address) else { return false }
        leases.lease(entry, to: best)
        leases.nextUnleased = entry.sequence + 1
        sendGroupPush(index, to: address, token: token, output) { writer in
            writer.append(bigEndian: UInt16(1))
            writer.append(bigEndian: entry.sequence)
            writer.append(entry.flags & 7)
            // Of an entry's identifiers, the member needs only a `DirectMark`.
            let hasMark = ids.count >= 4 * DirectMark.wordCount
            writer.append(UInt8(hasMark ? ids.count / 4 : 0))
            if hasMark { writer.append(ids) }
            writer.append(bytes32: record)
        }
        return true
    }

    private func leaseNextPage(_ index: Int32, _ output: MachineOutput) {
        guard mayLease(index), let leases = sessions[index].pointee.leases,
            let queue = sessions[index].pointee.queue, !leases.isReading, !leases.members.isEmpty
        else { return }
        leases.advanceRuns(to: time)
        let end = sessions[index].pointee.nextSequence
        var page = EntryPage(entriesMax: queue.pacer.entriesMax(end: end))
        page.attachedBytesMin = output.sendBuffer.attachedBytesMin
        // An abandoned member must not fill the queue that the others need.
        let awaitsAbsent = !queue.wasNearlyFull && queue.isBelowHalf(sessions[index].pointee.limits)
        if !awaitsAbsent { leases.reviewAbsent() }
        func taker(_ sequence: UInt64) -> [UInt8]? { extras(index).group.taker(of: sequence) }
        leases.catchUp(in: queue, hasTaker: { taker($0) != nil }) { entry, member in
            guard page.hasRoom else { return false }
            if isExpired(entry), !entry.isReleased { return true }
            leases.lease(entry, to: member)
            add(entry, of: index, to: &page)
            return true
        }
        let barriers = extras(index).group.declared?.barriers ?? []
        var at = queue.firstIndex(atOrAfter: leases.nextUnleased)
        scan: while at < queue.entries.count, page.hasRoom {
            let entry = queue.entries[at]
            if !entry.isRemoved, !leases.isLeased(entry.sequence) {
                if leases.waits(entry.sequence, at: barriers) { break }
                // A taken entry goes only to the member that took it. That member may not have the
                // message yet.
                var member: Int?
                if entry.isReleased, let taker = taker(entry.sequence) {
                    member = leases.position(of: taker)
                } else {
                    switch leases.candidate(
                        for: entry, awaited: awaitsAbsent ? extras(index).group.members : nil)
                    {
                    case .member(let best): member = best
                    case .wait: break scan
                    case .skip: break
                    }
                }
                if let member, entry.isReleased || !isExpired(entry) {
                    leases.lease(entry, to: member)
                    add(entry, of: index, to: &page)
                }
            }
            leases.nextUnleased = entry.sequence + 1
            at += 1
        }
        guard !page.entries.isEmpty else { return }
        leases.isReading = true
        queue.pacer.recordPage(end: end)
        _ = read(index, page, byteCount: 0, .group(page.entries), output)
    }

    func completeGroupRead(
        _ index: Int32, _ entries: [EntryRead], _ values: [[UInt8]?], _ large: LargeRecord?,
        _ output: MachineOutput
    ) {
        guard let leases = sessions[index].pointee.leases else { return }
        leases.isReading = false
        var isWhole = true
        for one in entries {
            guard let member = leases.holder(of: one.sequence) else { continue }
            guard let queue = sessions[index].pointee.queue,
                let at = queue.index(of: one.sequence)
            else {
                leases.end(one.sequence)
                continue
            }
            let entry = queue.entries[at]
            // It must not overtake an entry of its key whose row was not readable.
            guard isWhole || !entry.member.isKey else {
                leases.cancelLease(one.sequence)
                continue
            }
            let former = formerTaker(of: entry, for: member.name, in: index)
            if let large, one.sequence == entries.last?.sequence {
                output.sendBuffer.attach(large, to: member.address, as: .push)
            }
            sendGroupPush(
                index, to: member.address, token: member.token, formerTaker: former, output
            ) { writer in
                let countAt = writer.count
                writer.append(bigEndian: UInt16(1))
                let bytes = writer.append(
                    entry, one, values, owesPubrel: false,
                    isRedelivery: leases.failures.needsIsolation(one.sequence))
                if bytes == nil {
                    // The row is not readable yet. The next credit triggers a retry.
                    writer.patch(bigEndian: UInt16(0), at: countAt)
                    leases.cancelLease(one.sequence)
                    isWhole = false
                }
            }
        }
        if isWhole { dispatchGroup(index, output) }
    }
}
