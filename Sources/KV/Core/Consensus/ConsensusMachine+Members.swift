import Base
import Raft

/// Who belongs to a group: changes that its leader's home wishes for, and replicas that are no
/// more.
extension ConsensusMachine {
    func receive(_ reconfiguration: ReconfigureRequest) {
        guard let group = groups[reconfiguration.range], group.node.role == .leader else { return }
        group.reconfiguration = reconfiguration
        // Its clock must run until it is done.
        group.node.wake()
    }

    /// Makes the next change towards what is wished, if the last one is in force.
    func changeMembers(of group: RangeGroup) {
        guard group.node.role == .leader else {
            group.reconfiguration = nil
            group.lost = []
            return
        }
        guard let reconfiguration = group.reconfiguration else { return }
        let step = MembersStep.next(
            of: group.members, towards: reconfiguration, lost: group.lost, leader: group.node.id
        ) { replica in
            group.node.table.members.contains { $0.id == replica && isReached($0, group) }
        }
        switch step {
        case .done: group.reconfiguration = nil
        case .wait: break
        case .change(let change):
            if case .appended = group.node.propose(change) { metrics.changesProposed += 1 }
        case .handOver(let transferee): group.node.transferLeader(to: transferee)
        case .favour(let transferee):
            // If it does not take over, this leader goes on, and nothing waits for it again.
            group.reconfiguration = nil
            group.node.transferLeader(to: transferee)
        }
        markDirty(group)
    }

    /// Whether the log reaches a replica that keeps up with it. What the leader sent it last does
    /// not say so alone: that stays as it is when its node dies.
    private func isReached(_ replica: ReplicaProgress, _ group: RangeGroup) -> Bool {
        guard replica.state == .replicate, !replica.isPaused,
            let node = group.members.node(of: replica.id)
        else { return false }
        return peers.mayLead(node, electionTicks: options.electionTicks)
    }

    // MARK: Nodes that should not lead

    /// A disk that is slow is heard again and again; one that is silent for so long hangs.
    private var diskSilenceMax: Int { 2 * options.electionTicks }

    /// A new leader here waits for the word of a living node, which does not come: others may reach
    /// that one. Where nobody does, each has tried before the first one tries again.
    func recordPeerUnreachable() { if !isApart(for: 0) { unreachableSince = peers.ticks } }

    /// Whether that was found so many ticks ago, and not too long ago to count.
    private func isApart(for ticks: Int) -> Bool {
        guard let unreachableSince else { return false }
        let end = Int(RangeLimits.absenceMax.nanoseconds / options.tick.nanoseconds)
        return (ticks..<end).contains(peers.ticks - unreachableSince)
    }

    /// Others should lead: the node ends, does not reach another one, or its disk hangs. What is
    /// led here is applied only once it is on that disk, though others may long have it on theirs.
    var shouldShedLeadership: Bool { isEnding || diskSilence >= diskSilenceMax || isApart(for: 0) }

    /// Nodes that became unfit at the same time have said so by then: none of them hands over to
    /// another.
    var mustHandOver: Bool {
        let pause = 2 * options.heartbeatTicks
        return isEnding || diskSilence >= diskSilenceMax + pause || isApart(for: pause)
    }

    /// The node ends in good order: others lead from now on what it leads. Their ranges would stand
    /// still for an election timeout and more if they had to notice that it is gone.
    package func beginShutdown() {
        isEnding = true
        // First: nobody hands anything back.
        sendNodeHeartbeat()
        handOver()
    }

    /// Gives away what is still led here; with each tick again, since an heir may not take over.
    func handOver() {
        for group in groups.values.sorted(by: { $0.range < $1.range })
        where group.node.role == .leader {
            let reached = group.node.table.members.filter {
                $0.id != group.node.id && !$0.isLearner && isReached($0, group)
            }
            guard !reached.isEmpty else { continue }
            // Nothing is taken before the heir has the whole log.
            let committed = group.node.committedIndex
            let current = reached.filter { $0.match >= committed }
            let heirs = current.isEmpty ? reached : current
            // Ranges go to different nodes, and after an election timeout to the next one.
            let turn = group.range.number &+ UInt64(peers.ticks / options.electionTicks)
            group.reconfiguration = nil
            group.node.transferLeader(to: heirs[Int(turn % UInt64(heirs.count))].id)
            markDirty(group)
        }
    }

    // MARK: Replicas that are no more

    /// Election timeouts without a word from others until a replica asks whether it still counts;
    /// and while its group stands still, when silence is the rule.
    private static let queryTimeouts = 4
    private static let quietQueryTimeouts = 64

    /// A replica hears of no leader: it may have been removed while nobody could tell it.
    func askWhetherMember(_ group: RangeGroup) {
        let timeouts =
            group.node.isQuiescent ? Self.quietQueryTimeouts : Self.queryTimeouts
        let isSilent = peers.ticks - group.heardAt >= timeouts * options.electionTicks
        guard isSilent, group.node.role != .leader, !group.isAlone else { return }
        group.heardAt = peers.ticks
        ask(group)
    }

    /// Asks every node that is known here, since the range may have left all members that this
    /// replica knows of; and one that may know more.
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

    /// Only members answer. Those who were removed together must not send each other away: one that
    /// stays may not have heard that the change is committed, and need their votes until it has.
    func respond(_ query: ReplicaName, to sender: WorkerAddress) {
        guard let group = groups[query.range],
            group.members.node(of: group.node.id) != nil,
            query.replica <= group.members.lastReplica,
            group.members.node(of: query.replica) == nil
        else { return }
        sendReplicaRemoved(query.range, query.replica, to: sender)
    }

    func sendReplicaRemoved(_ range: RangeID, _ replica: ReplicaID, to sender: WorkerAddress) {
        let known = groups[range].map(FormerReplica.init) ?? former[range]
        var (last, history) = (known?.lastIndex ?? 0, known?.history ?? TermHistory())
        // An earlier life may have known more than what is left of it.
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

    /// Somebody who does not know yet that this replica has been removed wants its vote. It must
    /// not depend on that: the log here may be longer, by entries that nobody will ever commit.
    /// What it needs to know is that the change is in force.
    func sayFarewell(of group: RangeGroup, to sender: WorkerAddress) {
        let own = group.node.id
        guard own <= group.members.lastReplica, group.members.node(of: own) == nil else { return }
        sendReplicaRemoved(group.range, own, to: sender)
    }

    /// A replica is no more: the one here, or one that this replica counts on.
    func receiveGone(_ gone: ReplicaName) {
        guard let group = groups[gone.range] else { return }
        if group.node.id == gone.replica, gone.lastIndex < group.forcedIndex { return }
        applyKnown(gone.history, upTo: gone.lastIndex, group)
        if group.node.id == gone.replica { return retire(group) }
        guard group.node.role == .leader, group.members.node(of: gone.replica) != nil else {
            return
        }
        group.lost.insert(gone.replica)
        // Its node is to have a new one.
        if group.reconfiguration == nil {
            group.reconfiguration = ReconfigureRequest(
                range: gone.range, voters: group.members.voters, learners: group.members.learners)
        }
        group.node.wake()
    }

    /// Ends the replica that is here, for good.
    ///
    /// ```
    ///  replicaRemoved --> home: applies nothing more; what was cut off it is on disk
    ///  the log forgets the range, not its id <-- replicaStopped
    ///  replicaForgotten --> home: removes the state
    /// ```
    /// A start in between finds a state whose replica has ended, and goes through it once more.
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

    /// The home has stopped a replica: nothing else depends on its log.
    func forget(_ range: RangeID) {
        let batch = batch(for: range)
        batch.remove(
            range, replica: removed[range] ?? 0, applied: former[range]?.lastApplied ?? .zero)
        forgetting.append((batch.token, range))
    }

    /// A batch is on disk: the homes may remove the state of what it forgets.
    func completeRetiring(_ token: UInt64) {
        for forgotten in forgetting where forgotten.token == token {
            retiring.remove(forgotten.range)
            guard let home = former[forgotten.range]?.home else { continue }
            sendBuffer.send(.replicaForgotten, to: home) { $0.append(rangeID: forgotten.range) }
        }
        forgetting.removeAll { $0.token == token }
    }
}

/// What this node still says of a range whose replica here has ended in this life.
///
/// Members that stay may have missed that the change is committed, and could not elect a leader
/// without that word: so the log keeps the end of it for later lives.
struct FormerReplica {
    /// There its remains are cleared away.
    let home: WorkerAddress
    /// Up to here entries were applied, with the terms that the history names.
    let lastIndex: UInt64
    let history: TermHistory

    /// Zero if its term is not known.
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
