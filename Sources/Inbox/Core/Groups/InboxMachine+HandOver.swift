import Base
import MQTT
import RangeAPI

/// Returns the messages of an ended session to its groups; see `HandOver`. Of a `$share` group, its
/// queue has only transferred messages, which have QoS 2.
///
/// Each persistent member has its own queue, so that a slow one holds up no other member.
/// ```
///   session ends ──> leader reads rows ──> home worker inserts ──> handOver ──> rows are deleted
///                          ^                 into the groups          │
///                          └──────────────────────────────────────────┘
/// ```
extension InboxMachine {
    /// Call it when a session unsubscribes. Messages of that group may be queued or in flight.
    func rememberGroup(of filter: [UInt8], _ index: Int32, _ output: MachineOutput) {
        let isOrdered = version.handsOverToGroups && InboxKeys.orderedGroupID(of: filter) != nil
        guard isOrdered || version.keepsLeasesOfLeavers && filter.starts(with: "$share/".utf8)
        else { return }
        let id = QueueRole.group.clientID(filter)
        let others = extras(index).formerGroups.filter { $0 != id }
        setFormerGroups(others.suffix(InboxLimits.formerGroupsMax - 1) + [id], of: index, output)
    }

    private func setFormerGroups(_ ids: [[UInt8]], of index: Int32, _ output: MachineOutput) {
        extras(index).formerGroups = ids
        beginKey(index, .formerGroups)
        guard !ids.isEmpty else { return delete(output) }
        beginValue()
        value.append(list16: ids) { $0.append(lengthPrefixed16: $1) }
        put(output)
    }

    /// Returns false if the queue has no message for a group. Otherwise removes it from memory.
    /// Call it while the session has its subscriptions. The caller stores the counters.
    func beginHandOver(_ index: Int32, sentThrough: UInt64, _ output: MachineOutput) -> Bool {
        let session = sessions[index]
        let remembered = session.pointee.extras?.formerGroups ?? []
        if !remembered.isEmpty { setFormerGroups([], of: index, output) }
        let hasTransfers = hasHadTransfers(index)
        let former = remembered.filter { hasTransfers || InboxKeys.isOrderedGroup($0) }
        guard version.handsOverToGroups, backlog(index).messages > 0 else { return false }
        let earlier = session.pointee.extras?.handOver
        let known = former + (earlier?.groups ?? []).filter { !former.contains($0) }
        var groups = Array(known.prefix(InboxLimits.itemsPerCommandMax))
        var subscribed: [[UInt8]] = []
        session.pointee.bytes.forEachSubscription {
            let isOrdered = InboxKeys.orderedGroupID(of: $0.filter) != nil
            guard isOrdered || hasTransfers && $0.filter.starts(with: "$share/".utf8) else {
                return true
            }
            let id = QueueRole.group.clientID($0.filter)
            if !groups.contains(id), groups.count < InboxLimits.itemsPerCommandMax {
                groups.append(id)
            }
            if isOrdered, groups.contains(id) { subscribed.append(id) }
            return true
        }
        guard !groups.isEmpty else { return false }
        unpackQueue(index)
        guard let oldest = session.pointee.queue?.oldestSequence else { return false }
        let end = session.pointee.nextSequence
        let queued = backlog(index)
        _ = removeQueue(index, keepsRows: true, output)
        discardRows(oldest..<end, of: index)
        var handOver = HandOver(
            sequences: (earlier?.sequences.lowerBound ?? oldest)..<end, sentThrough: sentThrough,
            groups: groups)
        if version.countsHandOvers {
            if let earlier { handOver.follow(earlier) }
            handOver.backlog.add(messages: queued.messages, bytes: queued.bytes)
            handOver.leavingIncarnation = session.pointee.incarnation
        }
        for id in subscribed
        where version.keepsRoutesOfHandOvers && handOver.routes.allSatisfy({ $0.group != id })
            && handOver.routes.count < InboxLimits.itemsPerCommandMax
        {
            handOver.routes.append(.init(group: id, incarnation: session.pointee.incarnation))
        }
        setHandOver(handOver, of: index, output)
        return true
    }

    private func setHandOver(_ handOver: HandOver?, of index: Int32, _ output: MachineOutput) {
        replaceHandOver(of: index, with: handOver)
        beginKey(index, .handOver)
        guard let handOver else { return delete(output) }
        beginValue()
        handOver.encode(into: &value)
        put(output)
    }

    /// On the leader, starts the next step.
    func continueHandOver(_ index: Int32, _ output: MachineOutput) {
        guard leaderTerm != nil, let extras = sessions[index].pointee.extras,
            let handOver = extras.handOver
        else { return }
        // This must not wait for an open step, whose messages may wait for the client to return.
        guard handOver.leavingIncarnation == 0 else { return leaveGroups(handOver, index, output) }
        guard !handOver.sequences.isEmpty else { return awaitDelivery(handOver, index, output) }
        guard !extras.isHandingOver else { return }
        extras.isHandingOver = true
        let sequences = handOver.sequences
        let keys = sequences.prefix(InboxLimits.handOverEntries).map { sequence in
            beginKey(index, .entry, sequence)
            return key.array
        }
        _ = read(
            index, keys, bytesMax: InboxLimits.handOverBytes,
            .handOver(first: sequences.lowerBound), output)
    }

    /// Lets `continueHandOver` start a step again.
    func closeHandOverStep(_ index: Int32) {
        extras(index).isHandingOver = false
        handOverIdentities[index] = nil
    }

    private func leaveGroups(_ handOver: HandOver, _ index: Int32, _ output: MachineOutput) {
        let (name, first) = (name(index), handOver.sequences.lowerBound)
        var command = HandOverCommand(
            session: name, first: first, end: first, dropped: 0, messages: [],
            through: handOver.sequences.upperBound)
        command.groupsToLeave = handOver.groups
        command.member = GroupMemberName.stored(
            name.clientID, incarnation: handOver.leavingIncarnation)
        propose(.handOver(command), for: index, output)
    }

    /// Whether a new connection of this client must wait before it may join a group.
    func isLeavingGroups(_ index: Int32) -> Bool {
        sessions[index].pointee.extras?.handOver?.leavingIncarnation ?? 0 != 0
    }

    func completeHandOverRead(
        _ index: Int32, first: UInt64, _ rows: [[UInt8]?], _ output: MachineOutput
    ) {
        guard let handOver = sessions[index].pointee.extras?.handOver else { return }
        let name = name(index)
        let identity = InboxKeys.identity(tenant: name.tenant, clientID: name.clientID)
        var command = HandOverCommand(
            session: name, first: first, end: first + UInt64(rows.count), dropped: 0, messages: [],
            through: handOver.sequences.upperBound)
        var marked: [UInt64] = []
        for (sequence, row) in zip(first..., rows) {
            // An acknowledged entry has no row, or that of a gap.
            guard let entry = row.flatMap(StoredEntry.decode),
                PagedGaps.length(flags: entry.flags, expiresAt: entry.expiresAt) == nil
            else { continue }
            if version.countsHandOvers {
                let size = entry.body?.byteCount ?? UInt32(entry.record.count)
                command.finished.add(messages: 1, bytes: UInt64(size))
            }
            guard let group = handOver.group(of: entry, at: sequence) else {
                command.dropped += 1
                continue
            }
            let record = Array(entry.record)
            // A record that was removed and created again repeats its sequences.
            let own = identity &+ sequence &+ BucketHash.hash(record)
            command.messages.append(
                .init(group: handOver.groups[group], identity: own, record: record))
            if entry.flags & 3 == 2 { marked.append(own) }
        }
        // Another leader would repeat the step, so the groups must keep its marks.
        handOverIdentities[index] = marked
        propose(.handOver(command), for: index, output)
    }

    func handOver(_ command: HandOverCommand, _ output: MachineOutput) {
        guard version.handsOverToGroups else { return output.result.append(status: .malformed) }
        let index = find(command.session)
        guard index >= 0, var rest = sessions[index].pointee.extras?.handOver else {
            return output.result.append(status: .noSession)
        }
        output.result.append(status: rest.sequences.isEmpty ? .noSession : .ok)
        guard rest.sequences.lowerBound == command.first,
            !command.isFirstStep || rest.leavingIncarnation != 0,
            !command.isLastStep || rest.sequences.isEmpty
        else { return }
        reportDropped(index, .leftBySession, Int(command.dropped), output)
        // If another session has ended since, its groups may be new ones of the same names.
        if rest.sequences.upperBound == command.through {
            rest.groups.removeAll(where: command.endedGroups.contains)
            if command.isFirstStep { rest.leavingIncarnation = 0 }
        }
        rest.backlog.subtract(command.finished)
        if version.countsHandOvers {
            // The disk gets its space back as the members consume, and not only at the end.
            for sequence in rest.sequences.prefix(while: { $0 < command.end }) {
                beginKey(index, .entry, sequence)
                delete(output)
            }
        }
        rest.sequences = rest.sequences.clamped(to: command.end..<UInt64.max)
        let done = rest.routes.filter { command.isLastStep || !rest.groups.contains($0.group) }
        rest.routes.removeAll(where: done.contains)
        setHandOver(rest.sequences.isEmpty && rest.routes.isEmpty ? nil : rest, of: index, output)
        release(done, of: index, output)
        if !command.isFirstStep { closeHandOverStep(index) }
        continueHandOver(index, output)
        schedule(index)
    }
}
