import Base
import Raft

/// Feeds `Fitness`, and moves leadership away from an unfit node.
extension ConsensusMachine {
    /// During a hold-off, an idle disk gets a write in one of this many heartbeats. It then misses
    /// at most half a second of a stall.
    private static var diskTestStride: Int { 5 }

    /// For this many election timeouts after its start, a node lets others take over its ranges.
    private static var restartTimeouts: Int { 3 }

    /// A slow disk still completes writes regularly. One that completes none for two election
    /// timeouts is considered hung.
    var isDiskHung: Bool { diskStallTicks >= 2 * options.electionTicks }

    /// Records whether the free space of this node's disk is below its reserve.
    package func recordDiskSpace(isFull: Bool, freeBytes: UInt64) {
        fitness.recordDiskSpace(isFull: isFull)
        pausedReplicas.recordDiskSpace(isFull: isFull, freeBytes: freeBytes, tick: peers.ticks)
    }

    /// Takes the turns of the workers, once a second. Returns a stuck one if the node should die
    /// for it. That helps only if a majority of the voters of `system` can lead without this node.
    /// They need not be fit, because a drain, a slow disk or a hold-off can last for long.
    /// A cause that stalls all nodes must not restart them. No majority needs a front node.
    package func reviewWorkers(turns: [UInt64]) -> Int? {
        fitness.loops.review(turns: turns)
        guard !isShuttingDown, let stuck = fitness.loops.hopelessWorker else { return nil }
        if options.isFront { return stuck }
        guard let voters = groups[.system]?.members.voters else { return nil }
        let able = voters.count {
            $0 != address.node && peers.silence(of: $0) < options.electionTicks
                && peers.unfitness(of: $0)?.allowsLeading != false
        }
        return 2 * able > voters.count ? stuck : nil
    }

    /// Returns the unfit ones among the running nodes. Called before each heartbeat.
    func reviewFitness(at time: Duration) -> [NodeID: Unfitness] {
        // A broken link explains a stalled owner resync, and the majority must stay able to lead.
        if connectivity.isDisturbed { fitness.forgetPeerUnreachable() }
        let running = peers.nodes.filter { peers.silence(of: $0) < options.electionTicks }
        var causes: [Unfitness.Reason] = []
        if isShuttingDown { causes.append(.stopping) }
        if connectivity.isExcluded { causes.append(.excluded) }
        if isDiskHung { causes.append(.hungDisk) }
        if health.status.isDiskSlow { causes.append(.slowDisk) }
        if connectivity.links.nodeRegistry[address.node]?.isDrained == true {
            causes.append(.drained)
        }
        if !options.isFront, running.contains(where: peers.reportsCrashLoop) {
            causes.append(.crashLoop)
        }
        fitness.review(causes, at: time)
        if fitness.testsDisk { testDisk() }
        var unfit: [NodeID: Unfitness] = [:]
        for node in running { unfit[node] = peers.unfitness(of: node) }
        unfit[address.node] = fitness.unfitness
        return unfit
    }

    /// Writes a stored vote again, which changes nothing. An idle disk would pass any hold-off.
    private func testDisk() {
        guard peers.ticks % (options.heartbeatTicks * Self.diskTestStride) == 0,
            diskStallTicks == 0
        else { return }
        let synced = groups.values.filter {
            $0.stored.term > 0 && !options.relaxedStores.contains($0.range.store)
        }
        guard let group = synced.min(by: { $0.range < $1.range }) else { return }
        batch(for: group.range).setVote(
            StoredVote(
                replica: group.node.id.rawValue, term: group.stored.term,
                vote: group.stored.vote.rawValue, commit: group.stored.commit),
            of: group.range)
    }

    // MARK: Peers

    /// The state of a peer that is unfit, but keeps up with the log and could lead. Nil otherwise.
    func tolerableUnfitness(of node: NodeID) -> Unfitness? {
        guard let view = connectivity.view, let unfitness = view.unfit[node],
            unfitness == peers.unfitness(of: node), unfitness.allowsLeading,
            !(view.stopping + view.excluded + view.lagging).contains(node)
        else { return nil }
        return unfitness
    }

    /// The same for the node of a replica, if that replica receives the log.
    func tolerableUnfitness(of replica: ReplicaProgress, in group: RangeGroup) -> Unfitness? {
        guard replica.state == .replicate else { return nil }
        return group.members.node(of: replica.id).flatMap { tolerableUnfitness(of: $0) }
    }

    // MARK: Elections and transfers

    /// The ticks by which this node postpones its campaign, so that every fit voter tries first.
    /// It must still campaign, because it may have the longest log.
    ///
    /// A node that starts with a vote for itself has crashed as the leader, because an orderly stop
    /// hands its ranges over. It may crash again before it counts as unfit.
    func campaignDelay(in group: RangeGroup) -> Int {
        let hasCrashedAsLeader =
            peers.ticks < Self.restartTimeouts * options.electionTicks
            && group.stored.vote == group.node.id
        guard fitness.unfitness != nil || hasCrashedAsLeader else { return 0 }
        let hasFitVoter = group.members.voters.contains {
            $0 != address.node && peers.mayLead($0, electionTicks: options.electionTicks)
        }
        return hasFitVoter ? options.electionTicks : 0
    }

    /// Starts a graceful shutdown by transferring all leadership to other nodes. Otherwise the
    /// ranges would stall for more than an election timeout until the others noticed that this node
    /// is gone.
    package func beginShutdown() {
        isShuttingDown = true
        // Announce the shutdown first, so that no node transfers leadership back.
        reviewConnectivity()
        sendHeartbeat()
        handOver()
    }

    /// Transfers leadership of every range that this node still leads. Repeated on each tick,
    /// because a transfer may fail.
    func handOver() {
        for group in groups.values where group.node.role == .leader {
            let reached = successors(in: group)
            guard !reached.isEmpty else { continue }
            // Prefer a follower that is up to date: no proposals are accepted until the target has
            // the whole log.
            let committed = group.node.committedIndex
            let current = reached.filter { $0.match >= committed }
            let transferees = current.isEmpty ? reached : current
            // Spread the ranges over the nodes, and try the next node after each election timeout.
            let turn = group.range.number &+ UInt64(peers.ticks / options.electionTicks)
            group.reconfiguration = nil
            group.node.transferLeader(to: transferees[Int(turn % UInt64(transferees.count))].id)
            markDirty(group)
        }
    }

    /// The fit voters, or else the unfit ones to which this node yields.
    private func successors(in group: RangeGroup) -> [ReplicaProgress] {
        let voters = group.node.table.members.filter {
            $0.id != group.node.id && !$0.isLearner && maySucceed($0, in: group)
        }
        let fit = voters.filter { isReached($0, group) }
        guard fit.isEmpty else { return fit }
        return voters.filter { tolerableUnfitness(of: $0, in: group).map(fitness.yields) ?? false }
    }

    /// Whether a transfer to a replica would finish soon, and would not have to be repeated.
    func maySucceed(_ replica: ReplicaProgress, in group: RangeGroup) -> Bool {
        guard let view = connectivity.view, let node = group.members.node(of: replica.id) else {
            return true
        }
        return !view.excluded.contains(node)
            && (!view.lagging.contains(node) || replica.match >= group.node.committedIndex)
    }
}
