import Base
import Raft

/// Group membership: configuration changes requested by the leader's home worker, and removed
/// replicas.
extension ConsensusMachine {
    func receive(_ reconfiguration: ReconfigureRequest) {
        guard let group = groups[reconfiguration.range], group.node.role == .leader else { return }
        group.reconfiguration = reconfiguration
        // Keep the group ticking until the change is complete.
        group.node.wake()
    }

    /// Proposes the next step towards the requested membership, once the previous change has been
    /// applied.
    func changeMembers(of group: RangeGroup) {
        guard group.node.role == .leader else {
            group.reconfiguration = nil
            group.lost = []
            return
        }
        guard let reconfiguration = group.reconfiguration else { return }
        let unfit = group.node.table.members.filter { tolerableUnfitness(of: $0, in: group) != nil }
        let step = MembersStep.next(
            of: group.members, towards: reconfiguration, lost: group.lost, leader: group.node.id,
            unfit: unfit.map(\.id)
        ) { replica in
            group.node.table.members.contains {
                $0.id == replica && (isReached($0, group) || isChosenAfterCrashes($0, group))
            }
        }
        switch step {
        case .done: group.reconfiguration = nil
        case .wait: break
        case .change(let change):
            if case .appended = group.node.propose(change) { metrics.changesProposed += 1 }
        case .handOver(let transferee): group.node.transferLeader(to: transferee)
        case .preferLeader(let transferee):
            // Try only once. If the transfer fails, this replica stays leader and does not block on
            // it again.
            group.reconfiguration = nil
            // A node that is catching up would keep the range waiting.
            guard
                group.node.table.members.contains(where: {
                    $0.id == transferee && maySucceed($0, in: group)
                })
            else { break }
            group.node.transferLeader(to: transferee)
        }
        markDirty(group)
    }

    /// Whether a transfer names a replica whose node is unfit only for its past crashes. The
    /// balancer chooses no such node, and an operator may know that their cause is gone.
    private func isChosenAfterCrashes(_ replica: ReplicaProgress, _ group: RangeGroup) -> Bool {
        group.members.node(of: replica.id) == group.reconfiguration?.leader
            && tolerableUnfitness(of: replica, in: group)?.reason == .crashLoop
    }

    /// Whether a replica is reachable, fit and keeping up with the log. The leader's progress state
    /// alone is not enough, because it does not change when the replica's node dies.
    func isReached(_ replica: ReplicaProgress, _ group: RangeGroup) -> Bool {
        guard replica.state == .replicate, !replica.isPaused,
            let node = group.members.node(of: replica.id)
        else { return false }
        return peers.mayLead(node, electionTicks: options.electionTicks)
    }

    // MARK: Removed replicas

    /// Election timeouts without contact after which a replica checks whether it is still a member.
    /// The second value applies while the group is quiescent, when silence is normal.
    private static let queryTimeouts = 4
    private static let quietQueryTimeouts = 64

    /// Checks the membership of a replica that has not heard from a leader. It may have been
    /// removed while it was unreachable.
    func checkMembership(_ group: RangeGroup) {
        let timeouts =
            group.node.isQuiescent ? Self.quietQueryTimeouts : Self.queryTimeouts
        let isSilent = peers.ticks - group.heardAt >= timeouts * options.electionTicks
        guard isSilent, group.node.role != .leader, !group.isAlone else { return }
        group.heardAt = peers.ticks
        ask(group)
    }

    /// Sends the membership query to every known node, since the range may have moved off all the
    /// members that this replica knows. `other` is an additional node that may know more.
    func ask(_ group: RangeGroup, besides other: NodeID? = nil) {
        let others = Set(
            group.members.nodes.map(\.node) + peers.nodes + [other].compactMap { $0 })
        for node in others.sorted() where node != address.node {
            sendBuffer.send(.replicaQuery, to: WorkerAddress(node: node, worker: .consensus)) {
                writer in
                ReplicaName(range: group.range, replica: group.node.id).encode(into: &writer)
            }
        }
    }

    /// Responds to a membership query, but only if the local replica is itself a member. Replicas
    /// that were removed together must not dismiss each other: a remaining member may not know yet
    /// that the change is committed, and needs their votes until it does.
    func respond(_ query: ReplicaName, to sender: WorkerAddress) {
        guard let group = groups[query.range],
            group.members.node(of: group.node.id) != nil,
            query.replica <= group.members.lastReplica,
            group.members.node(of: query.replica) == nil
        else { return }
        sendReplicaGone(query.range, query.replica, to: sender)
    }

    func sendReplicaGone(_ range: RangeID, _ replica: ReplicaID, to sender: WorkerAddress) {
        let known = groups[range].map(FormerReplica.init) ?? former[range]
        var (last, history) = (known?.lastIndex ?? 0, known?.history ?? TermHistory())
        // An earlier epoch of this node may have applied more than the remaining state shows.
        if let end = ends[range], end.index > last {
            (last, history) = (end.index, TermHistory(from: end))
        }
        sendBuffer.send(.replicaGone, to: WorkerAddress(node: sender.node, worker: .consensus)) {
            writer in
            ReplicaName(
                range: range, replica: replica, lastIndex: last, history: history
            ).encode(into: &writer)
        }
    }

    /// Handles a vote request from a replica that does not know yet that the local replica has been
    /// removed. The candidate must not depend on this vote, because the local log may be longer,
    /// with entries that will never be committed. Instead, the response says that the removal is
    /// committed.
    func announceOwnRemoval(of group: RangeGroup, to sender: WorkerAddress) {
        let own = group.node.id
        guard own <= group.members.lastReplica, group.members.node(of: own) == nil else { return }
        sendReplicaGone(group.range, own, to: sender)
    }

    /// Handles a vote request to a learner. The candidate may not know that the demotion is
    /// committed, and a learner with a longer log would reject it forever without campaigning
    /// itself. A notice that names no replica tells the candidate which entries are committed.
    func announceOwnDemotion(in group: RangeGroup, to sender: WorkerAddress) {
        guard group.members.configuration.learners.contains(group.node.id) else { return }
        sendReplicaGone(group.range, .none, to: sender)
    }

    /// Handles the notice that a replica is gone: either the local replica or another member of its
    /// group.
    func receiveReplicaGone(_ gone: ReplicaName, from peer: NodeID) {
        guard let group = groups[gone.range] else { return }
        if group.node.id == gone.replica, gone.lastIndex < group.forcedIndex { return }
        if !group.supersedes(gone.history, upTo: gone.lastIndex) {
            if detectFork(in: gone.history, upTo: gone.lastIndex, group, from: peer) { return }
            applyKnown(gone.history, upTo: gone.lastIndex, group)
            if group.node.id == gone.replica { return retire(group) }
        }
        guard group.node.role == .leader, group.node.id != gone.replica,
            group.members.node(of: gone.replica) != nil
        else { return }
        group.lost.insert(gone.replica)
        // Start a reconfiguration, so that the lost replica's node gets a new one.
        if group.reconfiguration == nil {
            group.reconfiguration = ReconfigureRequest(
                range: gone.range, voters: group.members.voters, learners: group.members.learners)
        }
        group.node.wake()
    }

    /// Permanently removes the local replica.
    ///
    /// ```
    ///   replicaRemoved --> home: stops applying; ranges split off the replica are on disk
    ///   the log drops the range but keeps the replica ID <-- replicaStopped
    ///   replicaForgotten --> home: deletes the state
    /// ```
    /// A restart in between finds the state of a removed replica and repeats the sequence.
    func retire(_ group: RangeGroup) {
        close(group)
        if let position = traffic.receivingIndex(group.range),
            traffic.receiving[position].step != .installs
        {
            traffic.receiving.remove(at: position)
            snapshotPort?.drop(group.range)
        }
        retire(group.range, group.node.id.rawValue, FormerReplica(group))
    }

    func retire(_ range: RangeID, _ replica: UInt64, _ known: FormerReplica) {
        replicasRetired += 1
        removed[range] = max(removed[range] ?? 0, replica)
        tombstoned.insert(range)
        former[range] = known
        if retiring.insert(range).inserted {
            sendBuffer.send(.replicaRemoved, to: known.home) { $0.append(rangeID: range) }
        }
    }

    /// Drops a range from the log after its home worker has stopped the replica. Nothing else
    /// depends on that log any more.
    func forget(_ range: RangeID) {
        let batch = batch(for: range)
        batch.remove(
            range, replica: removed[range] ?? 0, applied: former[range]?.lastApplied ?? .zero)
        forgetting.append((batch.token, range))
    }

    /// Called when a batch is on disk. Tells the home workers to delete the state of the ranges
    /// that the batch removed.
    func completeRetiring(_ token: UInt64) {
        for forgotten in forgetting where forgotten.token == token {
            retiring.remove(forgotten.range)
            guard let home = former[forgotten.range]?.home else { continue }
            sendBuffer.send(.replicaForgotten, to: home) { $0.append(rangeID: forgotten.range) }
        }
        forgetting.removeAll { $0.token == token }
    }
}

/// What this node remembers about a range whose local replica was removed in the current epoch.
///
/// The remaining members may not have learned that the removal is committed, and could not elect a
/// leader without that information. The log therefore keeps the last applied position across
/// restarts.
struct FormerReplica {
    /// The worker that deletes the replica's remaining state.
    let home: WorkerAddress
    /// The last applied index. `history` gives the terms of the applied entries.
    let lastIndex: UInt64
    let history: TermHistory

    /// The last applied entry, or zero if its term is unknown.
    var lastApplied: LogPosition {
        history.term(at: lastIndex).map { LogPosition(index: lastIndex, term: $0) } ?? .zero
    }

    init(home: WorkerAddress, lastIndex: UInt64, history: TermHistory) {
        self.home = home
        self.lastIndex = lastIndex
        self.history = history
    }

    init(_ group: RangeGroup) {
        self.init(home: group.home, lastIndex: group.node.appliedIndex, history: group.history)
    }
}
