import Base

/// Computes which nodes should replicate the ranges of a store, from their current members.
///
/// Placement is sticky: a replica stays where it is unless the range needs a repair, or a move
/// spreads the range over more zones or evens out the nodes. Every leader plans the whole store and
/// carries out the part for its own ranges. Leaders with the same view compute the same plan. A
/// stale view can cause a needless move but no loss, because `MembersStep` makes each change safe.
///
/// | store | nodes with a replica |
/// |---|---|
/// | system | all; front nodes are learners, and have no other replica |
/// | dist | `NodeRegistry.copiesMax`, the same for each range: they match topics locally |
/// | retain | `NodeRegistry.copiesMax` |
/// | inbox | `NodeRegistry.voters(of:)`: every stored message is written to each of them |
///
/// The number of voters is odd. A node that has been absent for long loses its votes to live nodes
/// if there are enough of them, and otherwise keeps them.
///
/// With two nodes, one is the voter and remains so. If the vote moved to a node that joined later
/// and that node died, the range would be lost although its data is not. The voter of `system` gets
/// the votes of all ranges, so that the cluster survives the loss of the other node.
package struct Placement {
    /// The current or desired members of one range.
    package struct Members: Equatable, Sendable {
        package var range: RangeID
        package var voters: [NodeID]
        package var learners: [NodeID]

        package init(range: RangeID, voters: [NodeID], learners: [NodeID]) {
            self.range = range
            self.voters = voters
            self.learners = learners
        }

        package func hasReplica(on node: NodeID) -> Bool {
            voters.contains(node) || learners.contains(node)
        }

        /// Whether these are the members, in any order.
        package func matches(voters: [NodeID], learners: [NodeID]) -> Bool {
            self.voters.count == voters.count && self.learners.count == learners.count
                && voters.allSatisfy(self.voters.contains)
                && learners.allSatisfy(self.learners.contains)
        }
    }

    private let store: StoreKind
    private let nodes: [PlacementNode]
    private let leaving: [NodeID]
    private let fronts: [NodeID]
    private let isPartial: Bool
    /// The numbers of replicas and of voters per range that `nodes` allow.
    private let copies: Int
    private let voterCount: Int
    /// In a cluster of two, the index of the node that gets every vote.
    private var soleVoter: Int?

    /// `away` are the nodes that have been dead for long. `settled` are those that have been in
    /// service for long enough to receive replicas and votes that no repair requires.
    package init(
        of store: StoreKind, in nodeRegistry: NodeRegistry, away: Set<NodeID>, settled: Set<NodeID>,
        systemVoters: [NodeID] = []
    ) {
        let voters = nodeRegistry.voters(of: store)
        self.store = store
        nodes = PlacementNode.all(in: nodeRegistry, away: away, settled: settled)
        leaving = nodeRegistry.storing(.leaves) + nodeRegistry.storing(.left)
        fronts =
            store == .system
            ? nodeRegistry.fronts.filter { nodeRegistry[$0]?.standing != .gone } : []
        isPartial = Self.isPartial(store, nodeRegistry)
        copies = min(Self.copies(of: store, voters: voters, nodeRegistry), nodes.count)
        voterCount = Self.voterCount(copies, votersMax: voters)
        if nodes.count == 2, store != .system {
            soleVoter = nodes.firstIndex { $0.isAlive && systemVoters == [$0.id] }
        }
    }

    /// The desired members of each range, in the order of `current`, which lists the ranges of the
    /// store in key order. The result has all repairs, and the next few optional moves.
    package func plan(_ current: [Members]) -> [Members] {
        let holders =
            store == .dist
            ? routeHolders(current) : Assignment.solve(current.map(replicaDemand), on: nodes)
        let voters =
            soleVoter.map { Array(repeating: [$0], count: current.count) }
            ?? Assignment.solve(zip(current, holders).map(voteDemand), on: nodes)
        return current.indices.map { index in
            let range = current[index]
            // A leaving node keeps its replicas while its clients disconnect.
            let staying = leaving.filter { !isPartial || range.hasReplica(on: $0) }
            let learners = holders[index].filter { !voters[index].contains($0) }
            return Members(
                range: range.range, voters: voters[index].map { nodes[$0].id },
                learners: learners.map { nodes[$0].id } + staying + fronts)
        }
    }

    // MARK: Replicas

    private func replicaDemand(_ range: Members) -> Assignment.Demand {
        var demand = Assignment.Demand(
            range: range.range, count: copies, isMovable: hasAllVoters(range))
        for (index, node) in nodes.enumerated() {
            demand.add(index, rank: replicaRank(of: node, in: range))
            if range.hasReplica(on: node.id) { demand.current.append(index) }
        }
        return demand
    }

    /// A range takes the nodes with the lowest ranks.
    private func replicaRank(of node: PlacementNode, in range: Members) -> Int {
        if range.voters.contains(node.id) { return node.isAway ? 7 : node.isAlive ? 0 : 1 }
        if node.isAway { return 8 }
        if range.learners.contains(node.id) {
            // Do not wait for a dead learner if every replica has to vote.
            return node.isAlive ? 2 : copies > voterCount ? 3 : 6
        }
        return node.isSettled ? 4 : node.isAlive ? 5 : 8
    }

    /// All dist ranges prefer the same nodes: the lowest IDs, from each zone in turn.
    private func routeHolders(_ ranges: [Members]) -> [[Int]] {
        let turns = nodes.indices.map { index in
            nodes[..<index].count { $0.zone == nodes[index].zone && !$0.isAway }
        }
        return ranges.map { range in
            let ranks = nodes.indices.map { (routeRank(of: nodes[$0], in: range), turns[$0], $0) }
            return ranks.sorted(by: <).prefix(copies).map(\.2)
        }
    }

    private func routeRank(of node: PlacementNode, in range: Members) -> Int {
        if node.isAway { return range.voters.contains(node.id) ? 2 : 3 }
        if node.isSettled || range.hasReplica(on: node.id) { return 0 }
        return node.isAlive ? 1 : 3
    }

    // MARK: Votes

    private func voteDemand(_ range: Members, among holders: [Int]) -> Assignment.Demand {
        let isPlaced = holders.allSatisfy { range.hasReplica(on: nodes[$0].id) }
        // A learner that is away gets no vote, and the number of the others may be even.
        let candidates = holders.count { !nodes[$0].isAway || range.voters.contains(nodes[$0].id) }
        var demand = Assignment.Demand(
            range: range.range, count: Self.voterCount(candidates, votersMax: voterCount),
            isMovable: isPlaced && nodes.count > 2 && hasAllVoters(range))
        for index in holders {
            let node = nodes[index]
            if range.voters.contains(node.id) {
                demand.add(index, rank: node.isAway ? 5 : node.isAlive ? 0 : 1)
                demand.current.append(index)
            } else if !node.isAway {
                demand.add(index, rank: !node.isAlive ? 4 : range.hasReplica(on: node.id) ? 2 : 3)
            }
        }
        return demand
    }

    /// Whether a range has the desired number of voters, and all of them are alive and staying.
    private func hasAllVoters(_ range: Members) -> Bool {
        range.voters.count == voterCount
            && nodes.count { $0.isAlive && range.voters.contains($0.id) } == voterCount
    }
}

extension Placement {
    /// The initial members in the order in which a range of a new cluster prefers them: by ID,
    /// rotated by the range's number.
    package static func order(_ nodes: [NodeID], for range: RangeID) -> [NodeID] {
        let nodes = nodes.sorted()
        guard !nodes.isEmpty else { return [] }
        let turn = Int((range.number &+ UInt64(range.store.rawValue)) % UInt64(nodes.count))
        return Array(nodes[turn...] + nodes[..<turn])
    }

    /// The number of voters for the given number of nodes.
    package static func voterCount(_ nodes: Int, votersMax: Int) -> Int {
        let count = min(nodes, max(votersMax, 1))
        return max(count - (1 - count % 2), 0)
    }

    /// Whether there are, or may have been, more nodes than replicas of a store's ranges. It stays
    /// true when the number of voters rises, because nodes need reports until their replicas exist.
    package static func isPartial(_ store: StoreKind, _ nodeRegistry: NodeRegistry) -> Bool {
        if store != .system, nodeRegistry.nodes.values.contains(where: { $0.role == .front }) {
            return true
        }
        let fewest = nodeRegistry.settings.voters(of: store) == nil ? nodeRegistry.votersMax : 1
        return nodeRegistry.votersMax > 0
            && nodeRegistry.nodes.count > copies(of: store, voters: fewest, nodeRegistry)
    }

    /// The number of replicas per range. It is at least 2, so that a sole voter has a learner from
    /// which the range can be recovered.
    private static func copies(of store: StoreKind, voters: Int, _ nodeRegistry: NodeRegistry)
        -> Int
    {
        switch store {
        case .system: RangeLimits.replicasMax
        case .dist, .retain: max(nodeRegistry.copiesMax, voters, 2)
        case .inbox: max(voters, 2)
        }
    }
}
