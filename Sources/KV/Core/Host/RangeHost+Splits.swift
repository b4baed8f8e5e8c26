import Base

/// A range becomes two, and a node's life ends: proposed like any command, applied in the log.
extension RangeHost {
    /// Proposes to cut a range near a key. False if the range is not here or cannot be cut there.
    package func split(_ range: RangeID, near key: [UInt8]) -> Bool {
        guard let replica = replicaByID[range], let cut = replica.machine.splitKey(near: key)
        else { return false }
        return propose(cut: cut, of: replica)
    }

    /// Proposes to cut a range in the middle of its machine's load.
    package func splitInMiddle(_ range: RangeID) -> Bool {
        guard let replica = replicaByID[range], let cut = replica.machine.middleKey else {
            return false
        }
        return propose(cut: cut, of: replica)
    }

    private func propose(cut key: [UInt8], of replica: RangeReplica) -> Bool {
        guard replica.descriptor.bounds.canBeSplit(at: key), !replica.queue.isFull else {
            return false
        }
        // Ranges of the beginning have small numbers; these have the upper bit and 63 of chance.
        let number = random.next() | 1 << 63
        enqueue(.split, from: address, replica) { writer in
            writer.append(bigEndian: number)
            writer.append(lengthPrefixed32: key.span.bytes)
        }
        return true
    }

    func splitByFault() {
        guard let index = fault?.split(of: replicas.count) else { return }
        if splitInMiddle(replicas[index].descriptor.id) { fault?.splitsMax -= 1 }
    }

    /// Whether an entry cuts a range while a replica of this worker still copies what its last cut
    /// has left to it: the copies would come to a half that has been cut since, or take from one.
    func mustWait(_ item: HostItem, of replica: RangeReplica) -> Bool {
        item.kind == .committed && isStillCopying()
            && LogEntry.isCut(RawSpan(_unsafeBytes: payload(of: item, replica)))
    }

    /// Whether what a replica does not find may be on its way to it, from the one that it was cut
    /// off from.
    func mayBeCopied(to replica: RangeReplica) -> Bool {
        isCopying && replica.machine.isWhole && isStillCopying()
    }

    func isStillCopying() -> Bool {
        isCopying = !replicas.allSatisfy(\.machine.isWhole)
        return isCopying
    }

    func applySplit(
        _ bytes: RawSpan, _ reader: inout ByteReader, _ replica: RangeReplica
    ) throws(ByteShortage) {
        let number = try reader.readUInt64(bytes)
        let key = bytes.array(try reader.takeLengthPrefixed32(bytes))
        let id = RangeID(store: replica.descriptor.id.store, number: number)
        // An earlier entry may have cut it elsewhere.
        guard replica.descriptor.bounds.canBeSplit(at: key), replicaByID[id] == nil else { return }
        // What is at hand of what the whole wanted to read is handed over before there are halves.
        while !replica.reads.isEmpty { startReads(of: replica) }
        let machine = replica.machine.splitOff(at: key, output: output)
        var upper = replica.descriptor
        upper.id = id
        upper.bounds.start = key
        upper.boundaryVersion += 1
        replica.descriptor.bounds.end = key
        replica.descriptor.boundaryVersion += 1
        let half = RangeReplica(
            descriptor: upper, machine: machine, engine: replica.engine, lanes: replica.lanes,
            appliedIndex: replica.appliedIndex, time: replica.time)
        half.releasedThrough = replica.releasedThrough
        half.members = replica.members
        half.clock = replica.clock
        half.newest = replica.newest
        half.isStored = false
        if consensus != nil { beginFollowing(half, behind: replica) }
        take(half)
        replica.machine.rangeChanged(replica.descriptor)
        half.machine.rangeChanged(half.descriptor)
        metrics.splits += 1
        reportSoon()
        announce([replica.descriptor, half.descriptor])
        carryOut(replica)
        carryOut(half)
        startReads(of: replica)
        isCopying = isCopying || !replica.machine.isWhole
    }

    /// The upper half has a log and a leader of its own. Its terms go on from where it was cut off:
    /// whatever was numbered by terms keeps rising.
    private func beginFollowing(_ half: RangeReplica, behind replica: RangeReplica) {
        half.isLeading = false
        half.logIndex = AppliedState.firstIndex
        half.logTerm = replica.logTerm
        half.history = TermHistory(
            from: LogPosition(index: half.logIndex, term: half.logTerm))
        half.descriptor.leaderTerm = replica.logTerm
        half.descriptor.leader = nil
        half.machine.leadershipChanged(nil, output: output)
        tellConsensus(of: half)
    }

    /// Tells every worker of the node.
    func announce(_ descriptors: [RangeDescriptor]) {
        map.insert(descriptors, saidBy: address)
        for worker in 0..<workers {
            let address = WorkerAddress(node: address.node, worker: WorkerIndex(UInt16(worker)))
            sendBuffer.send(.rangeMap, to: address) {
                RangeMapMessage.encode(descriptors, into: &$0)
            }
        }
    }

    /// The log has changed who replicates the range.
    func changeMembers(_ bytes: RawSpan, of replica: RangeReplica) {
        var reader = ByteReader(bytes)
        guard let members = try? GroupMembers(bytes, reader: &reader) else {
            invariantFailed("members of \(replica.descriptor.id) cannot be read")
        }
        replica.members = members
        homeChanges += 1
        replica.descriptor.voters = members.voters
        // Who is about to lose a vote has a replica all the same.
        replica.descriptor.learners = members.nodes.map(\.node).filter {
            !members.voters.contains($0)
        }
        // It leaps with the term of a recovery: maps may know of changes that were lost.
        let floor = replica.logTerm - replica.logTerm % RecoveryLimits.termLeap
        replica.descriptor.configurationVersion =
            max(replica.descriptor.configurationVersion, floor) + 1
        if replica.descriptor.leader != nil { announce([replica.descriptor]) }
        guard replica.isLeading else { return }
        tellTime(of: replica, to: nodeRegistry.alive)
        reportSoon()
    }

    /// A replica leads from now on, or no longer. What it was asked and could not answer is asked
    /// elsewhere.
    func changeLeadership(_ item: HostItem, of replica: RangeReplica) {
        let bytes = RawSpan(_unsafeBytes: payload(of: item, replica))
        var reader = ByteReader(bytes)
        guard let update = try? Leadership(bytes, reader: &reader) else {
            invariantFailed("leadership update of \(replica.descriptor.id) cannot be read")
        }
        replica.leaderNode = update.leader
        let isNewTerm = update.term > replica.descriptor.leaderTerm
        replica.descriptor.leaderTerm = max(update.term, replica.descriptor.leaderTerm)
        // Every worker of the leader's node knows on which of them the range is homed.
        let leader = update.leader.map { WorkerAddress(node: $0, worker: WorkerIndex(0)) }
        replica.descriptor.leader = update.isHere ? address : leader
        if replica.descriptor.leader != nil { announce([replica.descriptor]) }
        if sharesQueries(replica) {
            replica.lease.renewAt = .zero
            leasesDue = .zero
        }
        guard update.isHere != replica.isLeading || update.isHere && isNewTerm else { return }
        replica.isDueProposed = false
        replica.held = []
        replica.isLeading = update.isHere
        homeChanges += 1
        refuseWaiting(replica)
        replica.ownerResync = nil
        replica.lastRequest = nil
        if update.isHere {
            replica.clock.takeOver(from: replica.time, ownLead: update.clockLead, at: now, wallTime)
            placement.placeSoon()
            reportSoon()
            beginGranting(replica)
            beginOwnerResync(replica)
            if replica.descriptor.id == .system { liveness.beginLeading(at: now) }
        }
        if update.isHere, let endedEpoch { fence(address.node, through: endedEpoch, in: replica) }
        if update.isHere {
            fenceEnded(in: replica)
            // The last leader may not have come to it.
            tellTime(of: replica, to: nodeRegistry.alive)
        }
        replica.machine.leadershipChanged(update.isHere ? replica.position : nil, output: output)
        carryOut(replica)
    }

    /// Ends a node's lives up to `epoch` in every range here: their lanes are freed, and whatever
    /// of theirs is still under way will be refused.
    package func fence(_ node: NodeID, through epoch: LivenessEpoch) {
        for replica in replicas { fence(node, through: epoch, in: replica) }
    }

    func fence(
        _ node: NodeID, through epoch: LivenessEpoch, in replica: RangeReplica
    ) {
        enqueue(.fence, from: address, replica) { writer in
            writer.append(bigEndian: node.rawValue)
            writer.append(bigEndian: epoch.rawValue)
        }
    }
}
