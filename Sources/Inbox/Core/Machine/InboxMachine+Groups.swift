import Base
import KV

/// Which members of a shared group are online and what they hold: the leader's, volatile.
final class GroupLeases {
    /// A member that is online.
    struct Member {
        /// The name it joined under.
        let name: [UInt8]
        let address: WorkerAddress
        /// Of its connection, unique at its place.
        let token: UInt64
        /// Tells which of two connections of the member is the later one.
        let ownerEpoch: OwnerEpoch
        /// Messages it may hold unacknowledged.
        var credit: Int
        /// Sequences of the messages it holds.
        var held: [UInt64] = []
        /// Bytes of their records.
        var heldBytes = 0
        /// The fence of its node that was under way when it came online: it is of a later life.
        var fenced: LivenessEpoch

        var room: Int {
            heldBytes < InboxLimits.groupLeaseBytesPerMember ? credit - held.count : 0
        }
    }

    /// In the order of going online, but the last takes the place of one that goes.
    private(set) var members: [Member] = []
    /// Where each name is in `members`; looked up, never walked.
    private var positions: [[UInt8]: Int] = [:]
    /// Members with room for a message.
    private var withRoom = 0
    /// Name of the member that an entry is leased to, and the entry's bytes; looked up, never
    /// walked.
    private var holders: [UInt64: (name: [UInt8], byteCount: Int)] = [:]
    /// Entries before it are leased, or wait for a member that has taken them.
    var nextUnleased: UInt64 = 0
    var isReading = false
    /// Whose turn it is to get a message that is not stored.
    private var turn = 0

    /// The next member online, for a message that is not stored; nil if there is none.
    func nextOnline() -> Member? {
        guard !members.isEmpty else { return nil }
        turn = (turn + 1) % members.count
        return members[turn]
    }

    /// Position of a member, if it is online.
    func position(of name: [UInt8]) -> Int? { positions[name] }

    func isLeased(_ sequence: UInt64) -> Bool { holders[sequence] != nil }

    func holder(of sequence: UInt64) -> Member? {
        guard let holder = holders[sequence], let at = positions[holder.name] else { return nil }
        return members[at]
    }

    private func change(_ at: Int, _ body: (inout Member) -> Void) {
        if members[at].room > 0 { withRoom -= 1 }
        body(&members[at])
        if members[at].room > 0 { withRoom += 1 }
    }

    func lease(_ entry: SessionQueue.Entry, to member: Int) {
        let byteCount = Int(entry.byteCount)
        holders[entry.sequence] = (members[member].name, byteCount)
        change(member) {
            $0.held.append(entry.sequence)
            $0.heldBytes += byteCount
        }
    }

    func end(_ sequence: UInt64) {
        guard let holder = holders.removeValue(forKey: sequence), let at = positions[holder.name]
        else { return }
        change(at) { member in
            if let held = member.held.firstIndex(of: sequence) { member.held.remove(at: held) }
            member.heldBytes -= holder.byteCount
        }
    }

    /// An entry did not reach its member: it is to be leased again.
    func takeBack(_ sequence: UInt64) {
        end(sequence)
        nextUnleased = min(nextUnleased, sequence)
    }

    /// A member is online and may hold so much. An earlier connection under its name has gone.
    func grant(
        _ credit: Int, to name: [UInt8], _ address: WorkerAddress, token: UInt64,
        ownerEpoch: OwnerEpoch,
        fenced: LivenessEpoch
    ) {
        if let at = positions[name] {
            if members[at].address == address, members[at].token == token {
                return change(at) { $0.credit = credit }
            }
            if ownerEpoch < members[at].ownerEpoch { return }
            remove(name)
        }
        positions[name] = members.count
        members.append(
            Member(
                name: name, address: address, token: token, ownerEpoch: ownerEpoch, credit: credit,
                fenced: fenced))
        if credit > 0 { withRoom += 1 }
        // It may have taken entries that were passed over.
        nextUnleased = 0
    }

    /// A connection has gone, if it still stands for its member: what it holds goes to others.
    func remove(_ address: WorkerAddress, token: UInt64) {
        guard let gone = members.first(where: { $0.address == address && $0.token == token }) else {
            return
        }
        remove(gone.name)
    }

    /// A member has gone: what it holds goes to others.
    func remove(_ name: [UInt8]) {
        guard let at = positions.removeValue(forKey: name) else { return }
        let gone = members[at]
        let last = members.removeLast()
        if at < members.count {
            members[at] = last
            positions[last.name] = at
        }
        if gone.room > 0 { withRoom -= 1 }
        for sequence in gone.held {
            holders[sequence] = nil
            nextUnleased = min(nextUnleased, sequence)
        }
    }

    /// Stored members stay members when their node is lost, but their connections have gone.
    /// Transient ones go altogether.
    func removeStored(lostWith fence: InboxFence) {
        let lost = members.filter {
            $0.address.node == fence.node && $0.fenced < fence.epoch && InboxMember($0.name) == nil
        }
        for member in lost { remove(member.name) }
    }

    /// The member with the most room, the first of equals; nil if none has any.
    var best: Int? {
        guard withRoom > 0 else { return nil }
        var best = 0
        for at in members.indices where members[at].room > members[best].room { best = at }
        return best
    }
}

/// Inboxes of shared groups: messages that found no member with room wait here, and are leased to
/// members as they come.
///
/// | QoS | before sending | connection ends | reason code 0x80 or above |
/// |---|---|---|---|
/// | 1 | leased | to another member [MQTT-4.8.2-4] | removed [MQTT-4.8.2-6] |
/// | 2 | taken, durably | stays that member's [MQTT-4.8.2-5] | removed [MQTT-4.8.2-6] |
/// | 2, not taken | leased | to another member | |
/// | 0 | sent to one of those online, in turn, unlogged | | |
/// | 0, stored | taken, durably | stays that member's | |
///
/// A member is named by bytes that mean nothing here: one life of a session, so that the leave of
/// an earlier life takes nothing from a later one.
///
/// Leases are the leader's and go with it: a QoS 1 message may then reach a second member, a taken
/// QoS 2 message never does.
extension InboxMachine {
    private func group(_ name: SessionName, _ output: MachineOutput) -> Int32? {
        let index = find(name)
        guard index >= 0, sessions[index].pointee.kind == .group else {
            output.result.append(status: .noSession)
            return nil
        }
        return index
    }

    func groupJoin(
        _ command: GroupJoinCommand, _ position: ApplyPosition, _ output: MachineOutput
    ) {
        guard command.group.clientID.first == 0, command.group.clientID.dropFirst().first != 0
        else { return output.result.append(status: .malformed) }
        var index = find(command.group)
        if index < 0 { index = create(command.group, .residue) }
        if sessions[index].pointee.kind == .residue {
            setKind(index, .group)
            sessions.setIncarnation(index, newIncarnation(index, position))
        }
        let extras = extras(index)
        let session = sessions[index]
        if !extras.hasMember(command.member) {
            guard extras.members.count < InboxLimits.groupMembersMax else {
                return output.result.append(status: .quotaExceeded)
            }
            extras.members.insert(command.member, at: extras.memberIndex(command.member))
            beginKey(index, .member, command.member)
            beginValue()
            put(output)
        }
        session.pointee.limits = command.limits
        putMeta(index, output)
        output.result.append(status: .ok)
        output.result.append(bigEndian: session.pointee.incarnation)
    }

    func groupLeave(
        _ command: GroupLeaveCommand, _ position: ApplyPosition, _ output: MachineOutput
    ) {
        guard let index = group(command.group, output) else { return }
        let left = removeMember(index, command.member, output)
        if left > 0 { dispatchGroup(index, output) }
        output.result.append(status: .ok)
        output.result.append(bigEndian: UInt64(left))
    }

    /// Returns how many members are left, for whom `dispatchGroup` is to be called; the group goes
    /// with the last one.
    func removeMember(_ index: Int32, _ member: [UInt8], _ output: MachineOutput) -> Int {
        let extras = extras(index)
        if extras.hasMember(member) {
            extras.members.remove(at: extras.memberIndex(member))
            beginKey(index, .member, member)
            delete(output)
        }
        removeTaken(index, by: member, output)
        let left = extras.members.count
        sessions[index].pointee.leases?.remove(member)
        if left == 0 { endGroup(index, output) }
        return left
    }

    /// Its last member has gone. Which messages of outboxes it has had is remembered for a while: a
    /// publisher's next leader may send one again to members that have come meanwhile.
    private func endGroup(_ index: Int32, _ output: MachineOutput) {
        let dropped = removeQueue(index, output)
        reportDropped(index, .groupEnded, dropped, output)
        sessions[index].pointee.leases = nil
        extras(index).hasConnectedMember = false
        setKind(index, .residue)
        putCounters(index, output)
        schedule(index)
        putMetaOrRemove(index, output)
    }

    /// A member's session has ended: nobody else gets what it may have sent [MQTT-4.8.2-5].
    private func removeTaken(_ index: Int32, by member: [UInt8], _ output: MachineOutput) {
        let taken = extras(index).taken.filter { $0.member == member }
        for one in taken {
            if let at = sessions[index].pointee.queue?.index(of: one.sequence) {
                removeEntry(index, at, output)
            }
        }
        reportDropped(index, .groupEnded, taken.count, output)
    }

    /// An entry is no member's own any more.
    func forgetTaker(_ index: Int32, _ sequence: UInt64, _ output: MachineOutput) {
        extras(index).removeTaken(sequence)
        beginKey(index, .inFlight, sequence)
        delete(output)
    }

    func groupTake(_ command: GroupTakeCommand, _ output: MachineOutput) {
        guard let index = group(command.group, output) else { return }
        let extras = extras(index)
        guard extras.hasMember(command.member) else {
            return output.result.append(status: .notAuthorised)
        }
        var result = BatchResult(statuses: [])
        for sequence in command.sequences {
            result.statuses.append(take(index, sequence, command.member, output))
        }
        // Whoever held what is gone has room for others.
        if result.statuses.contains(.noSession) { dispatchGroup(index, output) }
        output.result.append(status: .ok)
        result.encode(into: &output.result)
    }

    private func take(
        _ index: Int32, _ sequence: UInt64, _ member: [UInt8], _ output: MachineOutput
    ) -> InboxStatus {
        let extras = extras(index)
        guard let queue = sessions[index].pointee.queue, let at = queue.index(of: sequence) else {
            endLease(index, sequence)
            return .noSession
        }
        if let taker = extras.taker(of: sequence) { return taker == member ? .ok : .duplicate }
        queue.take(at: at)
        extras.addTaken(.init(sequence: sequence, member: member))
        beginKey(index, .inFlight, sequence)
        beginValue()
        value.append(queue.entries[at].flags)
        value.append(member)
        put(output)
        return .ok
    }

    /// A member gives an entry back that it did not send.
    func giveBack(_ index: Int32, _ at: Int, _ output: MachineOutput) {
        guard let queue = sessions[index].pointee.queue else { return }
        let sequence = queue.entries[at].sequence
        if let leases = sessions[index].pointee.leases {
            leases.nextUnleased = min(leases.nextUnleased, sequence)
        }
        guard queue.entries[at].isReleased else { return }
        forgetTaker(index, sequence, output)
        queue.giveBack(at: at)
        schedule(index)
    }

    func endLease(_ index: Int32, _ sequence: UInt64) {
        sessions[index].pointee.leases?.end(sequence)
    }

    /// `MessageKind.groupCredit`.
    func groupCredit(
        _ credit: GroupCreditMessage, _ address: WorkerAddress, _ output: MachineOutput
    ) {
        let index = find(credit.group)
        guard index >= 0, sessions[index].pointee.kind == .group else { return }
        if credit.credit > 0 {
            guard extras(index).hasMember(credit.member) else { return }
            let leases = sessions[index].pointee.leases ?? GroupLeases()
            sessions[index].pointee.leases = leases
            leases.grant(
                min(Int(credit.credit), InboxLimits.groupLeasesPerMember), to: credit.member,
                address,
                token: credit.connectionToken, ownerEpoch: credit.ownerEpoch,
                fenced: fences.first { $0.node == address.node }?.epoch ?? LivenessEpoch(0))
        } else {
            sessions[index].pointee.leases?.remove(address, token: credit.connectionToken)
        }
        recordPresence(index, output)
        dispatchGroup(index, output)
    }

    /// QoS 0 that is not stored: for one of the members online.
    func pushUnloggedToMember(
        _ index: Int32, _ receiver: InsertReceiver, _ record: UnsafeRawBufferPointer,
        _ output: MachineOutput
    ) {
        guard let member = sessions[index].pointee.leases?.nextOnline() else {
            return reportDropped(index, .qos0Offline, 1, output)
        }
        guard hasMailRoom(for: member.address, output) else {
            return reportDropped(index, .mailboxFull, 1, output)
        }
        let incarnation = sessions[index].pointee.incarnation
        let name = name(index)
        output.sendBuffer.send(.groupPush, to: member.address) { writer in
            writer.append(InboxLimits.formatVersion)
            name.encode(into: &writer)
            writer.append(bigEndian: incarnation)
            writer.append(bigEndian: member.token)
            writer.append(bigEndian: UInt16(1))
            writer.append(bigEndian: UInt64(0))
            writer.append(receiver.options.stored)
            writer.append(UInt8(0))
            writer.append(bytes32: record)
        }
    }

    /// Leases what waits to members with room, oldest first; the bodies are read then.
    func dispatchGroup(_ index: Int32, _ output: MachineOutput) {
        leaseNextPage(index, output)
        loadPagedEntries(index, output)
    }

    /// Leases a new entry without reading it, if every earlier one has been sent and a member has
    /// room. The lease then leaves before the insert is answered.
    func leaseAtApply(
        _ index: Int32, _ entry: SessionQueue.Entry, _ record: UnsafeRawBufferPointer,
        _ output: MachineOutput
    ) -> Bool {
        guard leaderTerm != nil, let leases = sessions[index].pointee.leases, !leases.isReading,
            let queue = sessions[index].pointee.queue, queue.paged == nil, !isExpired(entry),
            queue.index(of: entry.sequence) == queue.firstIndex(atOrAfter: leases.nextUnleased),
            let best = leases.best
        else { return false }
        leases.lease(entry, to: best)
        leases.nextUnleased = entry.sequence + 1
        let member = leases.members[best]
        let name = name(index)
        let incarnation = sessions[index].pointee.incarnation
        output.sendBuffer.send(.groupPush, to: member.address) { writer in
            writer.append(InboxLimits.formatVersion)
            name.encode(into: &writer)
            writer.append(bigEndian: incarnation)
            writer.append(bigEndian: member.token)
            writer.append(bigEndian: UInt16(1))
            writer.append(bigEndian: entry.sequence)
            writer.append(entry.flags & 7)
            // A group's entry has no subscription identifiers.
            writer.append(UInt8(0))
            writer.append(bytes32: record)
        }
        return true
    }

    private func leaseNextPage(_ index: Int32, _ output: MachineOutput) {
        guard leaderTerm != nil, let leases = sessions[index].pointee.leases,
            let queue = sessions[index].pointee.queue, !leases.isReading, !leases.members.isEmpty
        else { return }
        var page = EntryPage()
        var at = queue.firstIndex(atOrAfter: leases.nextUnleased)
        while at < queue.entries.count, page.hasRoom {
            let entry = queue.entries[at]
            if !entry.isGone, !leases.isLeased(entry.sequence) {
                // What was taken goes to its member alone, which may not have it after all.
                let member =
                    entry.isReleased ? taker(index, entry.sequence, leases) : leases.best
                if member == nil, !entry.isReleased { break }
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
        _ = read(index, page.keys, .group(page.entries), output)
    }

    /// The member online that has taken an entry.
    private func taker(_ index: Int32, _ sequence: UInt64, _ leases: GroupLeases) -> Int? {
        extras(index).taker(of: sequence).flatMap { leases.position(of: $0) }
    }

    func completeGroupRead(
        _ index: Int32, _ entries: [EntryRead], _ values: [[UInt8]?], _ output: MachineOutput
    ) {
        guard let leases = sessions[index].pointee.leases else { return }
        leases.isReading = false
        var isWhole = true
        let name = name(index)
        let incarnation = sessions[index].pointee.incarnation
        for one in entries {
            guard let member = leases.holder(of: one.sequence) else { continue }
            guard let queue = sessions[index].pointee.queue,
                let at = queue.index(of: one.sequence)
            else {
                leases.end(one.sequence)
                continue
            }
            let entry = queue.entries[at]
            output.sendBuffer.send(.groupPush, to: member.address) { writer in
                writer.append(InboxLimits.formatVersion)
                name.encode(into: &writer)
                writer.append(bigEndian: incarnation)
                writer.append(bigEndian: member.token)
                let countAt = writer.count
                writer.append(bigEndian: UInt16(1))
                let bytes = writer.append(
                    entry, one, values, owesPubrel: false, isRedelivery: false)
                if bytes == nil {
                    // Not readable yet: the next credit tries again.
                    writer.patch(bigEndian: UInt16(0), at: countAt)
                    leases.takeBack(one.sequence)
                    isWhole = false
                }
            }
        }
        if isWhole { dispatchGroup(index, output) }
    }
}
