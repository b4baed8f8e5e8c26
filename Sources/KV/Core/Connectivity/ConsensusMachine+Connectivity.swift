import Base
import Raft

/// Feeds `Connectivity` from the heartbeats and the Raft groups, and acts on its results.
extension ConsensusMachine {
    var connectivity: Connectivity { peers.connectivity }

    /// Called before each heartbeat.
    func reviewConnectivity() {
        guard !peers.nodes.isEmpty || connectivity.view != nil else { return }
        let time = options.tick * peers.ticks
        let sample = sampleVoters()
        connectivity.catchUp.record(sample, at: time)
        let (report, voters) = (makeReport(at: time), groups[.system]?.members.voters ?? [])
        if connectivity.links.refresh(own: report, peers: peers.nodes, systemVoters: voters) {
            wakeStrandedLeaders()
        }
        var view = connectivity.review(quorums, closeAfter: options.closeAfter, at: time)
        view.unfit = reviewFitness(at: time)
        let hasChanged = connectivity.adopt(view)
        padHeartbeats()
        guard hasChanged else { return }
        for worker in 0..<options.workers {
            let loop = WorkerAddress(node: address.node, worker: WorkerIndex(UInt16(worker)))
            sendBuffer.send(.clusterView, to: loop) { view.encode(into: &$0) }
        }
    }

    /// Makes every member a peer, even before it shares a range with this node.
    func followMembers(of nodeRegistry: NodeRegistry) {
        connectivity.links.record(nodeRegistry)
        // A leaving node would otherwise not be heard by the new node that it waits for.
        for (node, known) in nodeRegistry.nodes
        where known.standing != .gone && node != address.node {
            peers.add(node)
        }
    }

    /// Call after each tick. `isStalled` tells whether a peer's machine accepts a connection, but
    /// its process does not respond on it.
    package func noteStalledPeers(_ isStalled: (NodeID) -> Bool) {
        guard connectivity.view?.service == .refusing, let system = groups[.system],
            !reachesQuorum(of: system)
        else { return }
        let reachable = connectivity.links.graph.reachable
        if system.hasQuorum(where: { reachable.contains($0) || isStalled($0) }) {
            connectivity.recordStall()
        }
    }

    private func makeReport(at time: Duration) -> LinkReport {
        let limit = Int(ConnectivityLimits.linkSilenceMax.nanoseconds / options.tick.nanoseconds)
        let direct = peers.heardDirectly(within: limit)
        let relayed = connectivity.links.graph.detours.keys.filter {
            !direct.contains($0) && peers.silence(of: $0) <= 2 * options.heartbeatTicks
        }
        let heard = connectivity.probation.review(heard: direct, relayed: relayed, at: time)
        var report = LinkReport(node: address.node, heard: heard)
        report.epoch = options.epoch
        report.isLagging = connectivity.catchUp.isLagging
        report.isStopping = isShuttingDown
        return report
    }

    // MARK: Quorums

    private var quorums: Connectivity.Quorums {
        let reachesAll = connectivity.links.graph.reachable.count > peers.nodes.count
        return Connectivity.Quorums(
            hasSystem: groups[.system].map(reachesQuorum) ?? connectivity.links.reachesMostMembers,
            hasAll: reachesAll || groups.values.allSatisfy(reachesQuorum), need: need,
            isDiskHung: isDiskHung)
    }

    private func reachesQuorum(of group: RangeGroup) -> Bool {
        group.hasQuorum(where: connectivity.links.graph.reachable.contains)
    }

    /// Wakes the quiescent leaders that have lost their quorum, so that they step down. Their
    /// followers may still hear this node, and would then never elect another.
    private func wakeStrandedLeaders() {
        for group in groups.values where group.node.role == .leader && !reachesQuorum(of: group) {
            group.node.wake()
        }
    }

    /// Nothing is gained by waiting for a node that is down, or for a quorum that is already lost.
    private var need: StopDelay.Need {
        let links = connectivity.links
        let isWhole =
            links.running.count > links.peers.count && links.lagging.isEmpty
            && links.stopping.isEmpty
        guard links.running.count > 1, !isWhole || links.storingCount <= 2 else {
            return .nothing
        }
        let staying = links.running.subtracting(links.stopping + [address.node])
        let current = staying.subtracting(links.lagging)
        let expected = staying.union(links.replaced)
        let affected = groups.values.filter {
            $0.members.needsVote(of: address.node) && !$0.hasQuorum(where: current.contains)
        }
        if affected.contains(where: { $0.hasQuorum(where: expected.contains) }) {
            return .currentVoter
        }
        guard affected.contains(where: reachesQuorum) else { return .nothing }
        let inboxes = groups.values.filter { $0.range.store == .inbox }
        return .quorum(commits: inboxes.reduce(0) { $0 &+ $1.node.committedIndex })
    }

    // MARK: Replica lag

    /// Uses only what leaders of any release send, so that it also guards a rolling upgrade.
    private func sampleVoters() -> CatchUpWatch.Sample {
        if isDiskHung { return .diskHangs }
        // A replica without state may be a voter, if its range was split off during a downtime.
        let isStarting = connectivity.catchUp.isStarting
        for transfer in traffic.receiving
        where groups[transfer.range]?.members.needsVote(of: address.node) ?? isStarting {
            if !pausedReplicas.contains(transfer.range) { return .awaitsSnapshot }
        }
        if isStarting, !awaited.isEmpty || groups.count == 0 || awaitsReplica { return .behind }
        var sample: CatchUpWatch.Sample = pausedReplicas.isEmpty ? .current : .paused
        for group in groups.values where group.node.committedIndex < group.leaderCommit {
            if group.node.role == .leader || group.node.isQuiescent {
                group.leaderCommit = 0
            } else if group.members.needsVote(of: address.node),
                !pausedReplicas.contains(group.range)
            {
                sample = .behind
            }
        }
        return sample
    }

    /// Whether a leader is addressing a replica that has no state here yet.
    private var awaitsReplica: Bool {
        uninitializedReplicas.contains { range, replica in
            guard !pausedReplicas.contains(range) else { return false }
            return replica.leaderHeardAt.map { peers.ticks - $0 < options.electionTicks } ?? false
        }
    }
}

extension RangeGroup {
    fileprivate func hasQuorum(where isPresent: (NodeID) -> Bool) -> Bool {
        let voters = members.voters
        return 2 * voters.count(where: isPresent) > voters.count
    }
}
