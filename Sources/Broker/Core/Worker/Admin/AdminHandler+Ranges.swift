import Base
import NodeAPI

/// Reports the fault tolerance of the ranges to operators. It uses only this worker's local
/// knowledge, so it also works without a quorum. The broker bases no decision on it.
extension AdminHandler {
    /// Whether a node is reachable. The node registry alone is not enough, because it cannot record
    /// a node's death while the `system` range has no quorum.
    func isReachable(_ node: NodeID) -> Bool {
        if node == services.address.node { return true }
        return services.host.nodeRegistry[node]?.isOver == false
            && services.cluster.epoch(of: node) != nil
            && !services.host.clusterView.unreachable.contains(node)
            && services.options.peerDirectory[node]?.isAlive != false
    }

    private var reachableNodes: Set<NodeID> {
        Set(services.host.nodeRegistry.alive.filter { isReachable($0) } + [services.address.node])
    }

    /// The nodes on which the ranges could rely if another node failed.
    private var dependableNodes: Set<NodeID> {
        let view = services.host.clusterView
        return reachableNodes.filter { !view.isImpaired($0) && !hasFullDisk($0) }
    }

    private func hasFullDisk(_ node: NodeID) -> Bool {
        if node == services.address.node { return services.nodeLoad.isOwnDiskFull }
        return services.options.peerDirectory[node]?.isDiskFull == true
    }

    var rangeList: [AdminRange] {
        // An excluded node still votes.
        let view = services.host.clusterView
        let reachable = reachableNodes.union(Set(view.excluded).subtracting(view.unreachable))
        let dependable = dependableNodes
        let reports = services.host.clusterLoad.ranges
        return services.client.map.all.map { known in
            var range = AdminRange(
                id: known.id, bounds: known.bounds, boundaryVersion: known.boundaryVersion,
                leader: nil,
                voters: known.voters.sorted(), learners: known.learners.sorted(),
                liveVoters: known.voters.count(where: reachable.contains),
                dependableVoters: known.voters.count(where: dependable.contains))
            // The range map keeps naming the last leader until a new one is elected.
            if let leader = known.leader?.node, reachable.contains(leader), range.hasMajority,
                !services.host.isWithoutLeader(known.id)
            {
                range.leader = leader
            }
            let report = reports[known.id]
            range.usage = report.map { .init(bytes: $0.bytes, keys: $0.keys, load: $0.load) }
            // The range map knows the home loops only of this node.
            let home = range.leader == services.address.node ? known.leader : report?.home
            if home?.node == range.leader { range.homeLoop = home?.worker }
            return range
        }
    }

    /// How many more nodes, whichever they are, can fail without any range losing its quorum. It is
    /// 0 until all ranges are known.
    var toleratedFailures: Int {
        guard knowsCluster else { return 0 }
        let dependable = dependableNodes
        return services.client.map.all.map {
            AdminRange.toleratedFailures(
                alive: $0.voters.count(where: dependable.contains), of: $0.voters.count)
        }.min() ?? 0
    }

    var zoneList: [AdminZone] {
        let members = services.host.nodeRegistry.nodes.filter { $0.value.standing != .gone }
        guard services.host.isClustered, members.contains(where: { !$0.value.zone.isEmpty }) else {
            return []
        }
        let dependable = dependableNodes
        return AdminZone.all(
            of: members.map { node, known in
                AdminZone.Member(
                    node, zone: known.zone, isDependable: dependable.contains(node),
                    servesClients: known.role.servesClients && known.isInService)
            }, voters: knowsCluster ? services.client.map.all.map { Array($0.voters) } : nil)
    }

    /// Whether all ranges are known, and `system` has a leader. Without one, node deaths are not
    /// recorded, and gossip may not be getting through.
    private var knowsCluster: Bool {
        !services.host.isWithoutLeader(.system)
            && StoreKind.allCases.allSatisfy { services.client.map.tiling($0, .all) != nil }
    }
}
