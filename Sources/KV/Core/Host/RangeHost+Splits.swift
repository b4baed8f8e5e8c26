import Base

/// Splits and fences. Both are proposed like any command and applied from the log.
extension RangeHost {
    /// Proposes to split a range near a key. Returns false if the range is not hosted here or
    /// cannot be split there.
    package func split(_ range: RangeID, near key: [UInt8]) -> Bool {
        guard let replica = replicaByID[range], let cut = replica.machine.splitKey(near: key)
        else { return false }
        return propose(cut: cut, of: replica)
    }

    /// Proposes to split a range in the middle of its machine's load.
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
        // Initial ranges have small numbers. A split range has the top bit set and 63 random bits.
        let number = random.next() | 1 << 63
        enqueue(.split, from: address, replica) { writer in
            writer.append(bigEndian: number)
            writer.append(lengthPrefixed32: key.span.bytes)
        }
        return true
    }

    func injectSplit() {
        guard let index = fault?.split(of: replicas.count) else { return }
        if splitInMiddle(replicas[index].descriptor.id) { fault?.splitsMax -= 1 }
    }

    /// Whether an entry is a split that must wait because a replica on this worker is still copying
    /// data after its last split. Otherwise the copy's source or destination could be split in the
    /// meantime.
    func mustWait(_ item: HostItem, of replica: RangeReplica) -> Bool {
        item.kind == .committed && isStillCopying()
            && LogEntry.isSplit(RawSpan(_unsafeBytes: payload(of: item, replica)))
    }

    /// Whether a value that a replica cannot find may still be in the process of being copied from
    /// the range that it was split off.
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
        // An earlier entry may already have split the range elsewhere.
        guard replica.descriptor.bounds.canBeSplit(at: key), replicaByID[id] == nil else { return }
        // Start the pending reads before the split, so that values in memory reach the unsplit
        // machine.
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
        processOutput(replica)
        processOutput(half)
        startReads(of: replica)
        isCopying = isCopying || !replica.machine.isWhole
    }

    /// Gives the upper half its own log and leader election. Its terms continue from the term of
    /// the split, so that values derived from terms keep increasing.
    private func beginFollowing(_ half: RangeReplica, behind replica: RangeReplica) {
        half.isLeading = false
        half.logIndex = AppliedState.firstIndex
        half.logTerm = replica.logTerm
        half.history = TermHistory(
            from: LogPosition(index: half.logIndex, term: half.logTerm))
        half.descriptor.leaderTerm = replica.logTerm
        half.descriptor.leader = nil
        half.machine.leadershipChanged(nil, output: output)
        sendReplicaOpened(of: half)
    }

    /// Sends descriptors to every worker of this node.
    func announce(_ descriptors: [RangeDescriptor]) {
        map.insert(descriptors, sentBy: address)
        for worker in 0..<workers {
            let address = WorkerAddress(node: address.node, worker: WorkerIndex(UInt16(worker)))
            sendBuffer.send(.rangeMap, to: address) {
                RangeMapMessage.encode(descriptors, into: &$0)
            }
        }
    }

    /// Applies a committed membership change.
    func changeMembers(_ bytes: RawSpan, of replica: RangeReplica) {
        var reader = ByteReader(bytes)
        guard let members = try? GroupMembers(bytes, reader: &reader) else {
            invariantFailed("members of \(replica.descriptor.id) cannot be read")
        }
        replica.members = members
        homeChanges += 1
        replica.descriptor.voters = members.voters
        // An outgoing voter still has a replica, so list it as a learner.
        replica.descriptor.learners = members.nodes.map(\.node).filter {
            !members.voters.contains($0)
        }
        // The version jumps with the term of a recovery, because range maps may have seen changes
        // that were lost.
        let floor = replica.logTerm - replica.logTerm % RecoveryLimits.termLeap
        replica.descriptor.configurationVersion =
            max(replica.descriptor.configurationVersion, floor) + 1
        if replica.descriptor.leader != nil { announce([replica.descriptor]) }
        guard replica.isLeading else { return }
        proposeClockSync(of: replica, to: nodeRegistry.alive)
        reportSoon()
    }

    /// Handles a replica gaining or losing leadership. Its pending queries are rejected, so that
    /// clients retry.
    func changeLeadership(_ item: HostItem, of replica: RangeReplica) {
        let bytes = RawSpan(_unsafeBytes: payload(of: item, replica))
        var reader = ByteReader(bytes)
        guard let update = try? Leadership(bytes, reader: &reader) else {
            invariantFailed("leadership update of \(replica.descriptor.id) cannot be read")
        }
        replica.leaderNode = update.leader
        let isNewTerm = update.term > replica.descriptor.leaderTerm
        replica.descriptor.leaderTerm = max(update.term, replica.descriptor.leaderTerm)
        // Every worker on the leader's node knows the range's home worker, so addressing worker 0
        // is enough.
        let leader = update.leader.map { WorkerAddress(node: $0, worker: WorkerIndex(0)) }
        replica.descriptor.leader = update.isHere ? address : leader
        if replica.descriptor.leader != nil { announce([replica.descriptor]) }
        if usesReadLeases(replica) {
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
            // The previous leader may not have done this yet.
            proposeClockSync(of: replica, to: nodeRegistry.alive)
        }
        replica.machine.leadershipChanged(update.isHere ? replica.position : nil, output: output)
        processOutput(replica)
    }

    /// Fences a node's epochs up to `epoch` in every local range. Their lanes are freed, and their
    /// proposals still in flight will be rejected.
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
