import Base
import KV

/// How safe the ranges are, for operators. Read from what this worker knows, so that there is an
/// answer without a majority, too. No decision rests on it.
extension AdminHandler {
    /// The roster alone does not tell: without a majority of `system` it records no death.
    func isReachable(_ node: NodeID) -> Bool {
        if node == worker.address.node { return true }
        return worker.host.nodeRegistry[node]?.isOver == false
            && worker.cluster.epoch(of: node) != nil
            && worker.options.peerDirectory[node]?.isAlive != false
    }

    private var reachableNodes: Set<NodeID> {
        Set(worker.host.nodeRegistry.alive.filter { isReachable($0) } + [worker.address.node])
    }

    var rangeList: [AdminRange] {
        let reachable = reachableNodes
        return worker.client.map.all.map { known in
            var range = AdminRange(
                name: "\(known.id.store) range \(known.id.number)", leader: nil,
                voters: known.voters.sorted(), learners: known.learners.sorted(),
                liveVoters: known.voters.count(where: reachable.contains))
            // The map names the last leader until there is another.
            if let leader = known.leader?.node, reachable.contains(leader), range.hasMajority,
                !worker.host.isWithoutLeader(known.id)
            {
                range.leader = leader
            }
            return range
        }
    }

    /// How many more nodes may fail, whichever they are, with a majority left in every range; 0
    /// while not all ranges are known.
    var toleratedFailures: Int {
        // Deaths are not recorded then, and gossip may not come through.
        guard !worker.host.isWithoutLeader(.system) else { return 0 }
        guard StoreKind.allCases.allSatisfy({ worker.client.map.tiling($0, .all) != nil }) else {
            return 0
        }
        let reachable = reachableNodes
        return worker.client.map.all.map {
            AdminRange.toleratedFailures(
                alive: $0.voters.count(where: reachable.contains), of: $0.voters.count)
        }.min() ?? 0
    }
}
