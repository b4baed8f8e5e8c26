import Base
import Raft

/// How a replica's log begins in this life: behind the state that its home has.
extension ConsensusMachine {
    /// The home has the range's state up to an entry: the log goes on from there.
    func open(_ opened: OpenedReplica, home: WorkerAddress) {
        let covered = opened.covered
        let range = covered.range
        awaited.remove(range)
        let replica = opened.members.replica(on: address.node)
        guard let own = replica, own.rawValue > removed[range] ?? 0,
            opened.members.isAlone || !isForgetful(range)
        else {
            return discard(opened, replica, home)
        }
        var promised = HardState()
        if let group = groups[range] {
            if group.node.id == own, group.contains(covered) {
                // The log had caught up with the snapshot: nothing is to be forgotten.
                cover(covered)
                // The home's replica is a new one, and knows of no leader.
                group.told = nil
                settle(group)
                return endReceiving(covered)
            }
            if group.node.id == own { promised = group.node.hardState }
            close(group)
            recovered[range] = nil
        }
        uninitializedReplicas[range] = nil
        if covered.index <= AppliedState.firstIndex { recordCommits(of: home) }
        let log = openLog(covered, opened.members.configuration, of: own, promised)
        let group = RangeGroup(
            home: home, log: log, node: RaftNode(options(of: own, covered), reading: log),
            members: opened.members, covered: covered, history: opened.history)
        group.heardAt = peers.ticks
        groups[range] = group
        logByteCount += log.byteCount
        peers.add(opened.members, besides: address.node)
        // Nobody has to be waited for: alone, or first among those who begin together.
        let isFirst = opened.members.configuration.voters.incoming.ids.first == own
        let isNew = covered.index <= AppliedState.firstIndex && log.lastIndex == covered.index
        if group.isAlone || (isFirst && isNew && traffic.receivingIndex(range) == nil) {
            group.node.campaign()
        }
        markDirty(group)
        endReceiving(covered)
    }

    /// Whether the replica here may have forgotten a vote or an entry that others count on: it must
    /// not take part any more under its name. Behind a damaged log that goes for whatever the log
    /// does not name, too, until the next start: nobody knows what it has lost.
    private func isForgetful(_ range: RangeID) -> Bool {
        if groups[range] != nil || tombstoned.contains(range) { return false }
        return recovered[range]?.isDamaged ?? isLogDamaged
    }

    /// A home has opened a replica that is no more: removed from its group before its remains were
    /// cleared away, or while a snapshot came for it; or no longer to be trusted.
    private func discard(_ opened: OpenedReplica, _ replica: ReplicaID?, _ home: WorkerAddress) {
        let range = opened.covered.range
        let found = recovered.removeValue(forKey: range)
        let known = FormerReplica(
            home: home, lastIndex: opened.covered.index, history: opened.history)
        // The one that the snapshot was for has not heard of its removal.
        let group = groups[range]
        if let group { close(group) }
        let old = group?.node.id.rawValue ?? found?.vote.replica ?? 0
        retire(range, replica?.rawValue ?? old, known)
        endReceiving(range, .refused)
    }

    /// A range that is new here may have been cut off another: its log must not outlive the
    /// knowledge that the cut was committed. Only a replay of it brings the range back before its
    /// first checkpoint.
    private func recordCommits(of home: WorkerAddress) {
        for group in groups.values.sorted(by: { $0.range < $1.range })
        where group.home == home && group.node.appliedIndex > group.stored.commit {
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
        node.checksQuorum = true
        node.hasPreVote = true
        node.dropsForeignProposals = true
        node.stepsDownOnRemoval = true
        node.isQuiescenceAllowed = true
        node.forcedTermLeap = RecoveryLimits.termLeap
        return node
    }

    /// What is still under way for the group has no effect any more.
    func close(_ group: RangeGroup) {
        group.isClosed = true
        groups[group.range] = nil
        logByteCount -= group.log.byteCount
    }

    /// `promised`: by this replica in this life, before a snapshot took the place of its state.
    private func openLog(
        _ covered: CoveredEntries, _ configuration: GroupConfiguration, of own: ReplicaID,
        _ promised: HardState
    ) -> MemoryLog {
        var found = recovered.removeValue(forKey: covered.range)
        if let old = found, old.vote.replica != own.rawValue {
            // Of a replica that was here before.
            batch(for: covered.range).remove(covered.range, replica: old.vote.replica)
            found = nil
        }
        invariant(
            found?.compacted.index ?? 0 <= covered.index,
            "\(covered.range): the log starts after \(found?.compacted.index ?? 0), but the state "
                + "ends at \(covered.index)")
        // A snapshot may have taken the state where the log had not been, or had other entries.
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
        // From the beginning: another member may not have what the state contains here.
        log.append(
            found.entries.enumerated().map { position, entry in
                RaftEntry(
                    term: entry.term, index: found.firstIndex + UInt64(position),
                    kind: Raft.EntryKind(rawValue: entry.kind) ?? .command, payload: entry.bytes)
            })
        return log
    }

    /// A log that goes on behind the state: nothing has been written yet, the state came as a
    /// snapshot, or a power cut took the end of a log that is not synced.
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
