import Base

/// Splits and fences. Both are proposed like any command and applied from the log.
///
/// Applying a split changes the boundaries and opens the upper half's Raft group at once. The
/// machine then moves its state in slices, one per turn, while both halves are paused and the
/// worker's other ranges keep running: see `SplitProgress`.
extension RangeHost {
    /// The work that a split does in one turn. Tests lower it.
    package var splitStepsPerTurn: Int {
        get { splits.stepsPerTurn }
        set { splits.stepsPerTurn = newValue }
    }

    /// The steps that the splits on this worker have reached. Simulators stop a node there.
    package var splitSteps: [SplitStep] {
        var steps: [SplitStep] = changes.hasSplit ? [.proposed] : []
        if splits.moving != nil {
            steps.append(.moving)
        } else if replicas.contains(where: { !$0.machine.isWhole }) {
            steps.append(.copying)
        }
        for half in replicas where !half.isStored {
            steps.append(half.isLeading || half.leaderNode != nil ? .unstored : .electing)
        }
        return steps
    }

    /// Proposes a split without the checks of `requestSplit`, so that tests can put several in the
    /// log at once. Returns false if the range is not hosted here or cannot be split there.
    package func split(_ range: RangeID, near key: [UInt8]) -> Bool {
        guard let replica = replicaByID[range], let cut = replica.machine.splitKey(near: key),
            replica.descriptor.bounds.canBeSplit(at: cut), !replica.queue.isFull
        else { return false }
        _ = proposeSplit(of: replica, at: cut, expectedVersion: nil)
        return true
    }

    /// Returns the ID that the upper half will have.
    func proposeSplit(
        of replica: RangeReplica, at key: [UInt8], expectedVersion: UInt64?
    ) -> RangeID {
        let number = SplitLimits.rangeNumber(from: random.next())
        enqueue(.split, from: address, replica) { writer in
            writer.append(bigEndian: number)
            writer.append(lengthPrefixed32: key.span.bytes)
            if let expectedVersion { writer.append(bigEndian: expectedVersion) }
        }
        return RangeID(store: replica.descriptor.id.store, number: number)
    }

    func injectSplit() {
        guard let index = fault?.split(of: replicas.count) else { return }
        let range = replicas[index].descriptor.id
        guard splitInMiddle(range) else { return }
        fault?.splitsMax -= 1
        invariant(!splitInMiddle(range), "\(range) accepts two splits at once")
    }

    /// Whether an item must wait for the worker's last split. Every item of a paused half does. So
    /// does another split, because the source or destination of a copy must not be split.
    func mustWait(_ item: HostItem, of replica: RangeReplica) -> Bool {
        if splits.isPaused(replica) { return true }
        if item.kind == .split { return consensus == nil && isStillCopying() }
        return item.kind == .committed && isStillCopying()
            && LogEntry.isSplit(RawSpan(_unsafeBytes: payload(of: item, replica)))
    }

    /// Whether a value that a replica cannot find may still be in the process of being copied from
    /// the range that it was split off.
    func mayBeCopied(to replica: RangeReplica) -> Bool {
        isCopying && replica.machine.isWhole && isStillCopying()
    }

    /// Whether a local replica may still be moving or copying data after its last split.
    var isCopying: Bool { splits.isIncomplete }

    func isStillCopying() -> Bool {
        splits.update(isCopying: !replicas.allSatisfy(\.machine.isWhole))
        return isCopying
    }

    func applySplit(
        _ bytes: RawSpan, _ reader: inout ByteReader, _ replica: RangeReplica
    ) throws(ByteShortage) {
        let number = try reader.readUInt64(bytes)
        let key = bytes.array(try reader.takeLengthPrefixed32(bytes))
        let (range, version) = (replica.descriptor.id, replica.descriptor.boundaryVersion)
        let expectedVersion = reader.isAtEnd ? version : try reader.readUInt64(bytes)
        let id = RangeID(store: range.store, number: number)
        // An earlier entry may already have split the range elsewhere.
        guard expectedVersion == version, replica.descriptor.bounds.canBeSplit(at: key),
            replicaByID[id] == nil
        else { return finishSplitRequest(of: range, upper: id, .staleVersion(current: version)) }
        // Start the pending reads before the split, so that values in memory reach the unsplit
        // machine.
        while !replica.reads.isEmpty { startReads(of: replica) }
        let half = makeUpperHalf(id, of: replica, at: key)
        if consensus != nil { beginFollowing(half, behind: replica) }
        take(half)
        replica.machine.rangeChanged(replica.descriptor)
        half.machine.rangeChanged(half.descriptor)
        metrics.splits += 1
        CoverageMark.rangeSplit.reach()
        reportSoon()
        announce([replica.descriptor, half.descriptor])
        finishSplitRequest(of: range, upper: id, .split(upper: id, key: key))
        splits.beginMoving(.init(lower: replica, upper: half))
        continueSplit(of: replica)
    }

    /// Divides the boundaries of a replica at `key`, and returns the replica of the upper half.
    private func makeUpperHalf(
        _ id: RangeID, of replica: RangeReplica, at key: [UInt8]
    ) -> RangeReplica {
        let machine = replica.machine.beginSplit(at: key, output: output)
        var upper = replica.descriptor
        upper.id = id
        upper.bounds.start = key
        upper.boundaryVersion += 1
        replica.descriptor.bounds.end = key
        replica.descriptor.boundaryVersion += 1
        let half = RangeReplica(
            descriptor: upper, machine: machine, engine: replica.engine, lanes: replica.lanes,
            appliedIndex: replica.appliedIndex, time: replica.time)
        half.version = replica.version
        half.members = replica.members
        half.clock = replica.clock
        half.newest = replica.newest
        half.isStored = false
        return half
    }

    /// Moves the next slice of state if `replica` is the lower half of the split in progress.
    /// Resumes both halves after the last slice.
    func continueSplit(of replica: RangeReplica) {
        guard let halves = splits.moving, halves.lower === replica else { return }
        let wasMuted = sendBuffer.isMuted
        sendBuffer.isMuted = !replica.isLeading
        defer { sendBuffer.isMuted = wasMuted }
        let isMoved = replica.machine.continueSplit(steps: splits.stepsPerTurn, output: output)
        processOutput(replica)
        guard isMoved else { return activate(replica) }
        splits.endMoving()
        homeChanges += 1
        processOutput(halves.upper)
        startReads(of: replica)
        _ = isStillCopying()
        for half in [replica, halves.upper] where half.hasWork { activate(half) }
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
        guard let consensus else { return }
        var opened = OpenedReplica(
            covered: half.covered, members: half.members, history: half.history)
        opened.isCandidate = replica.isLeading
        sendBuffer.send(.replicaOpened, to: consensus) { opened.encode(into: &$0) }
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
        replica.machine.membersChanged(members.nodes.map(\.node))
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
        replica.knownLeader.record(update.leader, at: now)
        let isNewTerm = update.term > replica.descriptor.leaderTerm
        replica.descriptor.leaderTerm = max(update.term, replica.descriptor.leaderTerm)
        // Every worker on the leader's node knows the range's home worker, so addressing worker 0
        // is enough.
        let leader = update.leader.map { WorkerAddress(node: $0, worker: WorkerIndex(0)) }
        replica.descriptor.leader = update.isHere ? address : leader
        if replica.descriptor.leader != nil { announce([replica.descriptor]) }
        reviewChangeRequest(of: replica, after: update)
        if usesReadLeases(replica) {
            replica.lease.renewAt = .zero
            leasesDue = .zero
        }
        guard update.isHere != replica.isLeading || update.isHere && isNewTerm else { return }
        let hadOwners = replica.isLeading || replica.ownerResync != nil
        replica.isDueProposed = false
        replica.held = []
        replica.isLeading = update.isHere
        homeChanges += 1
        refuseWaiting(replica)
        replica.ownerResync = nil
        if hadOwners { requireOwnerResync(replica) }
        replica.lastRequest = nil
        if update.isHere {
            replica.clock.takeOver(
                from: replica.time, ownLead: update.clockLead, at: now, steadyTime)
            placement.placeSoon()
            reportSoon()
            beginGranting(replica)
            beginOwnerResync(replica)
            if replica.descriptor.id == .system {
                liveness.beginLeading(at: now, after: replica.lease)
            }
        }
        // A repeated fence would restart the wait of postponed wills.
        let isFenced = replica.descriptor.id.store == .inbox && hasFencedEarlierEpochs(replica)
        if update.isHere, !isFenced, let endedEpoch {
            fence(address.node, through: endedEpoch, in: replica)
        }
        if update.isHere {
            fenceEnded(in: replica)
            // The previous leader may not have done this yet.
            proposeClockSync(of: replica, to: nodeRegistry.alive)
        }
        replica.machine.leadershipChanged(update.isHere ? replica.position : nil, output: output)
        replica.machine.ownerResyncChanged(isRunning: replica.ownerResync != nil, output: output)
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
        // See `ApplyPosition.ofEpochChange`.
        let hasTime = isClustered && replica.descriptor.id == .system && replica.isLeading
        let lastHeardAt = hasTime ? liveness.lastHeard(node, at: now, time(of: replica)) : nil
        let isInService = replica.descriptor.id != .system && !followsOutage(node, replica)
        enqueue(.fence, from: address, replica) { writer in
            writer.append(bigEndian: node.rawValue)
            writer.append(bigEndian: epoch.rawValue)
            if let lastHeardAt { writer.append(bigEndian: lastHeardAt.milliseconds) }
            if isInService { writer.append(1) }
        }
    }

    /// Whether clients could not connect while the node that is being fenced was away. Only then
    /// does the fence restart the wait of postponed wills.
    private func followsOutage(_ node: NodeID, _ replica: RangeReplica) -> Bool {
        if nodeRegistry.isFront(node) { return false }
        let voters = replica.members.voters
        let others = voters.count { $0 != node && nodeRegistry[$0]?.isOver != true }
        if voters.contains(node), others <= voters.count / 2 { return true }
        // A node's own restart shows no outage. If others were away too, their fences follow.
        return node != address.node && serviceGaps.hasRecent(at: now)
    }
}
