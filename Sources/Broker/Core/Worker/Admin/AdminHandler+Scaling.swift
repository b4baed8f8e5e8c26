import Base
import KV
import NodeAPI

/// Splits ranges, transfers leaders, and shows and changes the balancer and the numbers of voters.
extension AdminHandler {
    // MARK: Splits and transfers

    /// Passes a change to the host. If this worker does not lead the range, the response names the
    /// worker to ask next.
    func changeRange(_ range: RangeID, _ change: AdminRangeChange, _ ticket: UInt64) {
        let ticket = RangeChangeTicket(.admin, ticket)
        switch change {
        case .split(let key, let version):
            services.host.requestSplit(
                range, near: key, expectedBoundaryVersion: version, ticket: ticket)
        case .transfer(let node): services.host.requestTransfer(range, to: node, ticket: ticket)
        }
    }

    /// Responds to the changes that have an outcome. Called after the host's turn.
    func respondToRangeChanges() {
        for result in services.host.takeOutcomes(for: .admin) {
            var outcome = result.outcome
            // The range map keeps naming a dead leader until a new one is elected.
            if case .notLeader(let leader?) = outcome,
                !isReachable(leader.node) || services.cluster.isLost(leader.node)
            {
                outcome = .notLeader(leader: nil)
            }
            respond(result.ticket.number, .rangeChange(outcome))
        }
    }

    // MARK: Balancer

    var balancerStatus: AdminBalancerStatus {
        let load = services.host.clusterLoad
        return AdminBalancerStatus(
            isPaused: services.host.nodeRegistry.isBalancerPaused,
            loops: load.loops.map {
                AdminBalancerStatus.Loop(
                    address: $0.loop, utilization: $0.utilization,
                    rangesLed: $0.replicas.count(where: \.isLeader), load: $0.ledLoad)
            },
            decisions: load.decisions)
    }

    func pauseBalancer(_ isPaused: Bool, _ ticket: UInt64) {
        // A standalone node keeps a node registry only if it stores its data on disk.
        guard services.host.isClustered || services.host.isReplicated else {
            return respond(ticket, isPaused ? .refused(.memoryStorage) : .done)
        }
        if !worker.change(.setBalancerPaused(isPaused), .admin(ticket)) {
            respond(ticket, .refused(.busy))
        }
    }

    // MARK: Voters

    var replicaCounts: AdminReplicaCounts {
        let registry = services.host.nodeRegistry
        let isClustered = services.host.isClustered
        let stores = StoreKind.allCases.map { store in
            let voters = isClustered ? registry.voters(of: store) : 1
            let ranges = services.client.map[store]
            // A cluster with fewer nodes than voters is complete with as many as it can have.
            let possible = Placement.voterCount(
                max(registry.storing(.stays).count, 1), votersMax: voters)
            return AdminReplicaCounts.Store(
                kind: store, voters: voters, ranges: ranges.count,
                rangesComplete: ranges.count { $0.voters.count == possible })
        }
        let available = registry.storing(.stays).count { registry[$0]?.isOver == false }
        return AdminReplicaCounts(stores: stores, availableNodes: isClustered ? available : 1)
    }

    /// Fails with `nodeLast` if the cluster has too few nodes, and with `malformed` if no cluster
    /// could have that number of voters.
    func setVoters(of store: StoreKind, to count: Int, _ ticket: UInt64) {
        if !services.host.isClustered, count == 1 { return respond(ticket, .done) }
        changeNode(.setVoters(store, count), ticket)
    }
}
