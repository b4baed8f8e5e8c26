import Base

/// The input of one round of decisions: the reports of all loops on nodes that store data and are
/// in service and fit.
package struct BalancerView {
    /// A move that the loop `source` should make.
    package struct Proposal: Equatable {
        package let move: SpreadPlanner.Move
        package let source: WorkerAddress
        package let target: WorkerAddress
    }

    private let loops: [LoopReport]
    private let ranges: [RangeID: ClusterLoad.Entry]
    private let busyLoad: Int

    /// A standalone node may be missing from the registry, so an unknown node is in service.
    package init(
        _ cluster: ClusterLoad, nodeRegistry: NodeRegistry, unfit: Set<NodeID> = [], busyLoad: Int
    ) {
        loops = cluster.loops.filter { nodeRegistry[$0.loop.node]?.isInService ?? true }
            .filter { !nodeRegistry.isFront($0.loop.node) && !unfit.contains($0.loop.node) }
        ranges = cluster.ranges
        self.busyLoad = busyLoad
    }

    /// Whether a split or a transfer that a balancer started is in progress anywhere.
    package var isChanging: Bool { loops.contains(where: \.isChanging) }

    /// Whether half of a range with this load could get a loop of its own. The test is relative,
    /// because nodes that share their cores with other programs never have idle time. The number of
    /// busy ranges is compared too, so that splits end even if no leader moves.
    package func hasSpareLoop(for load: Int) -> Bool {
        let little = load / BalancerLimits.spareLoadDivisor
        guard ranges.values.count(where: { $0.load >= little }) < loops.count else { return false }
        return loops.contains {
            $0.ledLoad < little && $0.utilization < BalancerLimits.spareUtilizationMax
        }
    }

    /// The best transfer of a leader in the cluster.
    package var leaderTransfer: Proposal? {
        var nodes: [NodeID] = []
        var places: [NodeID: Int] = [:]
        var capacities: [Int] = []
        for report in loops {
            if nodes.last != report.loop.node {
                places[report.loop.node] = nodes.count
                nodes.append(report.loop.node)
                capacities.append(0)
            }
            capacities[nodes.count - 1] += 1
        }
        // The planner sorts its items.
        let items = ranges.compactMap { range, entry -> SpreadPlanner.Item? in
            guard let place = places[entry.home.node] else { return nil }
            let voters = entry.replica.canTransfer ? entry.replica.voters : []
            return .init(
                range: range, load: entry.load, place: place,
                targets: voters.compactMap { places[$0] })
        }
        let planner = SpreadPlanner(items: items, capacities: capacities, busyLoad: busyLoad)
        guard let move = planner.moveByLoad ?? planner.moveByCount(evensTotals: true),
            let source = ranges[move.range]?.home
        else { return nil }
        let target = WorkerAddress(node: nodes[move.target], worker: WorkerIndex(0))
        return Proposal(move: move, source: source, target: target)
    }

    /// The best move of a replica between the loops of a node. Followers count like leaders,
    /// because they apply the same commands, and so that a change of leader moves no home.
    package func homeMove(on node: NodeID) -> Proposal? {
        let own = loops.filter { $0.loop.node == node }
        guard own.count > 1, !own.contains(where: \.isMovingHome) else { return nil }
        let all = Array(own.indices)
        let items = own.enumerated().flatMap { place, report in
            report.replicas.map {
                SpreadPlanner.Item(
                    range: $0.range, load: $0.load, place: place, targets: $0.canMoveHome ? all : []
                )
            }
        }
        let planner = SpreadPlanner(
            items: items, capacities: all.map { _ in 1 }, busyLoad: busyLoad)
        guard let move = planner.moveByLoad ?? planner.moveByCount(evensTotals: false) else {
            return nil
        }
        return Proposal(move: move, source: own[move.source].loop, target: own[move.target].loop)
    }
}
