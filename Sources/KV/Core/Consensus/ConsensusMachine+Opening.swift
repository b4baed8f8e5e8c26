import Base
import Raft

/// Opens a replica's log in the current epoch, continuing from the state that its home worker has.
extension ConsensusMachine {
    /// Opens the Raft group of a range whose state the home worker has up to a given entry. The log
    /// continues from that entry.
    func open(_ opened: OpenedReplica, home: WorkerAddress) {
        let covered = opened.covered
        let range = covered.range
        let isFromDisk = awaited.remove(range) != nil
        let replica = opened.members.replica(on: address.node)
        guard let own = replica, own.rawValue > removed[range] ?? 0,
            opened.members.isAlone || !mayHaveLostState(range)
        else {
            return discard(opened, replica, home)
        }
        var promised = HardState()
        if let group = groups[range] {
            if group.node.id == own, group.contains(covered) {
                // The log had already caught up with the snapshot, so keep it.
                cover(covered)
                // The home worker has a new replica object that knows no leader, so report
                // leadership again.
                group.reportedLeadership = nil
                settle(group)
                return endReceiving(covered)
            }
            if group.node.id == own { promised = group.node.hardState }
            close(group)
            recovered[range] = nil
        }
        uninitializedReplicas[range] = nil
        if covered.index <= AppliedState.firstIndex { persistCommitIndexes(of: home) }
        let entries = recovered[range]
        let log = openLog(covered, opened.members.configuration, of: own, promised)
        let group = RangeGroup(
            home: home, log: log, node: RaftNode(options(of: own, covered), reading: log),
            members: opened.members, covered: covered, history: opened.history)
        if let entries { addBodies(of: entries, to: group) }
        group.heardAt = peers.ticks
        if isFromDisk { group.leaderCommit = .max }
        groups[range] = group
        logByteCount += log.byteCount
        peers.add(opened.members, besides: address.node)
        // Campaign immediately if this is the only member, or the first voter of a new group.
        let isFirst = opened.members.configuration.voters.incoming.ids.first == own
        let isNew = covered.index <= AppliedState.firstIndex && log.lastIndex == covered.index
        if group.isAlone || (isFirst && isNew && traffic.receivingIndex(range) == nil) {
            group.node.campaign()
        }
        markDirty(group)
        endReceiving(covered)
    }

    private func addBodies(of found: LogRecovery.Range, to group: RangeGroup) {
        for (position, entry) in found.entries.enumerated() {
            let id = EntryID(term: entry.term, index: found.firstIndex + UInt64(position))
            guard let place = entry.place, let stub = EntryStub(payload: entry.bytes),
                id.index > group.log.base.index, group.node.contains(id)
            else { continue }
            group.bodies.insert(EntryBodies.Body(id: id, stub: stub, place: place))
        }
    }

    /// Whether the local replica may have lost a vote or an entry that other members rely on. If
    /// so, it must not participate under its ID again. If the log is corrupt, this also applies
    /// until the next restart to every range that the log does not mention, because it is unknown
    /// what was lost.
    private func mayHaveLostState(_ range: RangeID) -> Bool {
        if groups[range] != nil || tombstoned.contains(range) { return false }
        return recovered[range]?.isDamaged ?? isLogDamaged
    }

    /// Removes a replica that a home worker has opened but that must not run. Either it was removed
    /// from its group, before its state was deleted or while a snapshot for it was in transit, or
    /// its state cannot be trusted.
    private func discard(_ opened: OpenedReplica, _ replica: ReplicaID?, _ home: WorkerAddress) {
        let range = opened.covered.range
        let found = recovered.removeValue(forKey: range)
        let known = FormerReplica(
            home: home, lastIndex: opened.covered.index, history: opened.history)
        // The replica that the snapshot was sent to may still be open, unaware of its removal.
        let group = groups[range]
        if let group { close(group) }
        let old = group?.node.id.rawValue ?? found?.vote.replica ?? 0
        retire(range, replica?.rawValue ?? old, known)
        endReceiving(range, .refused)
    }

    /// Persists the commit indexes of the groups on a home worker. A new range may have been split
    /// off one of them, and its log must not survive a crash without the record that the split was
    /// committed. Until its first checkpoint, only replaying the split can recreate the range. A
    /// group that is moving away counts too, because its old home applies the earlier entries.
    private func persistCommitIndexes(of home: WorkerAddress) {
        for group in groups.values.sorted(by: { $0.range < $1.range })
        where (group.home == home || group.move?.source == home)
            && group.node.appliedIndex > group.stored.commit
        {
            group.stored.commit = group.node.appliedIndex
            batch(for: group.range).setVote(
                StoredVote(
                    replica: group.node.id.rawValue, term: group.stored.term,
                    vote: group.stored.vote.rawValue, commit: group.stored.commit),
                of: group.range)
        }
    }

    private func options(of replica: ReplicaID, _ covered: CoveredEntries) -> RaftOptions {
        var node = RaftOptions(id: replica)
        node.electionTicks = options.electionTicks
        node.heartbeatTicks = options.heartbeatTicks
        node.seed = random.next()
        node.applied = covered.index
        node.hasAsynchronousStorage = true
        node.messageWeightMax = options.messageBytesMax
        node.applyingWeightMax = .max
        node.uncommittedByteCountMax = options.uncommittedBytesMax
        node.inflightByteCountMax = options.inflightBytesMax
        node.probeByteCountMax = options.probeBytesMax
        node.checksQuorum = true
        node.hasPreVote = true
        node.disablesProposalForwarding = true
        node.stepsDownOnRemoval = true
        node.isQuiescenceAllowed = true
        node.forcedTermLeap = RecoveryLimits.termLeap
        return node
    }

    /// Closes a group. Its pending writes have no further effect.
    func close(_ group: RangeGroup) {
        group.isClosed = true
        group.held = HeldAppends()
        groups[group.range] = nil
        logByteCount -= group.log.byteCount
        resumeMove(of: group)
    }

    /// `promised` is the term and vote of this replica in the current epoch, from before a snapshot
    /// replaced its state.
    private func openLog(
        _ covered: CoveredEntries, _ configuration: GroupConfiguration, of own: ReplicaID,
        _ promised: HardState
    ) -> MemoryLog {
        var found = recovered.removeValue(forKey: covered.range)
        if let old = found, old.vote.replica != own.rawValue {
            // The record belongs to an earlier replica of this range.
            batch(for: covered.range).remove(covered.range, replica: old.vote.replica)
            found = nil
        }
        invariant(
            found?.compacted.index ?? 0 <= covered.index,
            "\(covered.range): the log starts after \(found?.compacted.index ?? 0), but the state "
                + "ends at \(covered.index)")
        // A snapshot may have moved the state past the end of the log, or to a position where the
        // log has different entries.
        guard let found, found.reaches(covered) else {
            let vote = found?.vote
            return beginLog(
                covered, configuration, of: own,
                HardState(
                    term: max(vote?.term ?? 0, promised.term, covered.term),
                    vote: vote.map { ReplicaID($0.vote) } ?? promised.vote, commit: covered.index))
        }
        let last = found.firstIndex + UInt64(found.entries.count) - 1
        let log = MemoryLog(
            hardState: HardState(
                term: max(found.vote.term, covered.term), vote: ReplicaID(found.vote.vote),
                commit: min(max(found.vote.commit, covered.index), last)),
            configuration: configuration,
            base: EntryID(term: found.compacted.term, index: found.compacted.index))
        // Load all retained entries: another member may lack entries that the local state already
        // covers.
        log.append(
            found.entries.enumerated().map { position, entry in
                RaftEntry(
                    term: entry.term, index: found.firstIndex + UInt64(position),
                    kind: Raft.EntryKind(rawValue: entry.kind) ?? .command, payload: entry.bytes)
            })
        return log
    }

    /// Starts an empty log after the state. Used when nothing has been written yet, when the state
    /// came from a snapshot, or when a power failure lost the end of a log that was not fsynced.
    private func beginLog(
        _ covered: CoveredEntries, _ configuration: GroupConfiguration, of own: ReplicaID,
        _ state: HardState
    ) -> MemoryLog {
        if covered.index > 0 {
            let batch = batch(for: covered.range)
            batch.setVote(
                StoredVote(
                    replica: own.rawValue, term: state.term, vote: state.vote.rawValue,
                    commit: state.commit), of: covered.range)
            batch.reset(
                covered.range, to: LogPosition(index: covered.index, term: covered.term))
        }
        return MemoryLog(
            hardState: state, configuration: configuration,
            base: EntryID(term: covered.index > 0 ? covered.term : 0, index: covered.index))
    }
}
