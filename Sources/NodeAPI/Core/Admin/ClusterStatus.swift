import Base
import KV

/// The cluster as one worker knows it at one moment.
///
/// It is local knowledge, so it is also available without a quorum. It informs operators, and the
/// broker bases no decision on it.
package struct ClusterStatus: Sendable {
    /// The node that reports the status.
    package let node: NodeID
    package var name = ""
    package var epoch = LivenessEpoch(0)
    package var isClustered = false
    package var ownVersions = VersionState()
    package var registry = NodeRegistry()
    package var map = RangeMap()
    package var view = ClusterView()
    package var load = ClusterLoad()
    /// What the nodes report about themselves.
    package var peers: [NodeID: PeerDirectory.Node] = [:]
    /// The nodes that are alive and respond, including `node`.
    package var reachable: Set<NodeID> = []
    /// The ranges whose replica on this worker knows no leader.
    package var leaderless: Set<RangeID> = []

    package init(of node: NodeID) { self.node = node }

    /// A standalone node lists only itself.
    package var nodes: [AdminNode] {
        // A standalone node may have a registry on disk from a time when it was clustered.
        var members = isClustered ? self.members : [:]
        if members.isEmpty {
            var own = NodeRegistry.Node()
            own.epoch = epoch
            own.isOver = false
            members[node] = own
        }
        let ranges = map.all
        return members.sorted { $0.key < $1.key }.map { id, known in
            AdminNode(
                node: id, name: id == node ? name : known.name,
                address: known.address?.description ?? "", epoch: known.epoch,
                state: known.isOver ? .down : known.isLeaving ? .leaving : .up,
                isAnswering: id == node, isDrained: known.isDrained,
                isReachable: reachable.contains(id),
                rangesLed: UInt32(ranges.count { $0.leader?.node == id }),
                rangesVoted: UInt32(ranges.count { $0.voters.contains(id) }),
                rangesFollowed: UInt32(ranges.count { $0.learners.contains(id) }),
                itself: peers[id] ?? .init(), role: known.role)
        }
    }

    /// The ranges of all stores, ordered by store and key.
    package var ranges: [AdminRange] {
        // An excluded node still votes.
        let live = reachable.union(Set(view.excluded).subtracting(view.unreachable))
        let dependable = dependable
        let reports = load.ranges
        return map.all.map { known in
            var range = AdminRange(
                id: known.id, bounds: known.bounds, boundaryVersion: known.boundaryVersion,
                voters: known.voters.sorted(), learners: known.learners.sorted(),
                liveVoters: known.voters.count(where: live.contains),
                dependableVoters: known.voters.count(where: dependable.contains))
            // The range map keeps naming the last leader until a new one is elected.
            if let leader = known.leader?.node, live.contains(leader), range.hasMajority,
                !leaderless.contains(known.id)
            {
                range.leader = leader
            }
            let report = reports[known.id]
            range.usage = report
            // The range map knows the home loops only of this node.
            let home = range.leader == node ? known.leader : report?.home
            if home?.node == range.leader { range.homeLoop = home?.worker }
            return range
        }
    }

    package var zones: [AdminZone] {
        guard isClustered else { return [] }
        let dependable = dependable
        return AdminZone.all(
            of: members.map { id, known in
                AdminZone.Member(
                    id, zone: known.zone, isDependable: dependable.contains(id),
                    servesClients: known.role.servesClients && known.isInService)
            }, voters: knowsCluster ? map.all.map { Array($0.voters) } : nil)
    }

    /// It is below the oldest supported version while older data waits for a member.
    package var activeVersion: ClusterVersion { registry.activeVersion ?? ownVersions.active }

    /// The same, but nil while a new cluster may still choose a later version.
    package var chosenVersion: ClusterVersion? {
        let isNewest = ownVersions.active == ownVersions.supported.newest
        return registry.activeVersion ?? (isNewest ? ownVersions.active : nil)
    }

    package var versions: AdminVersions {
        let nodes = nodes.map { member in
            let known = registry[member.node]
            return AdminVersions.Node(
                node: member.node, name: member.name, release: member.itself.version,
                versions: member.node == node ? ownVersions.supported : known?.versions,
                isCurrent: member.node == node || known?.runningVersions != nil)
        }
        return AdminVersions(active: activeVersion, nodes: nodes)
    }

    /// How many more nodes, whichever they are, can fail without any range losing its quorum. It is
    /// 0 until all ranges are known.
    package var toleratedFailures: Int {
        guard knowsCluster else { return 0 }
        let dependable = dependable
        return map.all.map {
            AdminRange.toleratedFailures(
                alive: $0.voters.count(where: dependable.contains), of: $0.voters.count)
        }.min() ?? 0
    }

    /// The desired number of voters of each range of a store.
    package func voters(of store: StoreKind) -> Int { isClustered ? registry.voters(of: store) : 1 }

    /// How many ranges of a store have the desired number of voters. In a cluster with fewer nodes
    /// than that, a range is complete with as many as it can have.
    package func completeRanges(of store: StoreKind) -> Int {
        let possible = Placement.voterCount(
            max(registry.storing(.stays).count, 1), votersMax: voters(of: store))
        return map[store].count { $0.voters.count == possible }
    }

    /// How many nodes can be voters: those that are alive and not leaving.
    package var availableNodes: Int {
        isClustered ? registry.storing(.stays).count { registry[$0]?.isOver == false } : 1
    }

    private var members: [NodeID: NodeRegistry.Node] {
        registry.nodes.filter { $0.value.standing != .gone }
    }

    /// The nodes on which the ranges could rely if another node failed.
    private var dependable: Set<NodeID> {
        reachable.filter { !view.isImpaired($0) && peers[$0]?.isDiskFull != true }
    }

    /// Whether all ranges are known, and `system` has a leader. Without one, node deaths are not
    /// recorded, and gossip may not be getting through.
    private var knowsCluster: Bool {
        !leaderless.contains(.system)
            && StoreKind.allCases.allSatisfy { map.tiling($0, .all) != nil }
    }
}
