import Base

/// Computes which nodes should replicate a range. Every leader computes the same result, so a
/// change of leader moves no replicas.
///
/// ```
///   nodes by ID, rotated by the range's number:  n3 n1 n2 n4
///   the first ones are voters and the rest are learners; the first live voter leads
/// ```
/// | store | nodes with a replica |
/// |---|---|
/// | system | all |
/// | dist | `NodeRegistry.copiesMax`, the same for each range: they match topics locally |
/// | retain | `NodeRegistry.copiesMax` |
/// | inbox | `NodeRegistry.votersMax`: every stored message is written to each of them |
///
/// The number of voters is odd. A node that has been absent for long loses its votes to live nodes
/// if there are enough of them, and otherwise keeps them.
///
/// With two nodes, one is the voter and remains so. If the vote moved to a node that joined later
/// and that node died, the range would be lost although its data is not.
package enum Placement {
    /// The nodes in the order in which a range prefers them.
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

    /// The preferred leader. A drained node is chosen only if no other voter is alive. Nil if no
    /// voter is alive.
    package static func leader(among voters: [NodeID], _ nodeRegistry: NodeRegistry) -> NodeID? {
        let alive = voters.filter { nodeRegistry[$0]?.isOver == false }
        return alive.first { nodeRegistry[$0]?.isDrained == false } ?? alive.first
    }

    /// Whether there are, or were, more nodes than replicas of a store's ranges.
    package static func isPartial(_ store: StoreKind, _ nodeRegistry: NodeRegistry) -> Bool {
        nodeRegistry.votersMax > 0 && nodeRegistry.nodes.count > copies(of: store, nodeRegistry)
    }

    /// The number of replicas per range. It is at least 2, so that a sole voter has a learner from
    /// which the range can be recovered.
    private static func copies(of store: StoreKind, _ nodeRegistry: NodeRegistry) -> Int {
        switch store {
        case .system: RangeLimits.replicasMax
        case .dist, .retain: max(nodeRegistry.copiesMax, nodeRegistry.votersMax, 2)
        case .inbox: max(nodeRegistry.votersMax, 2)
        }
    }

    /// The nodes that are not leaving and should have a replica, in the range's order of
    /// preference.
    private static func holders(
        of range: RangeID, _ nodeRegistry: NodeRegistry, _ away: Set<NodeID>, _ voting: [NodeID]
    ) -> [NodeID] {
        let nodes = nodeRegistry.all(.stays)
        let ranked = range.store == .dist ? nodes : order(nodes, for: range)
        let absent = ranked.filter(away.contains)
        let candidates =
            ranked.filter { !away.contains($0) } + absent.filter(voting.contains)
            + absent.filter { !voting.contains($0) }
        let chosen = ranked.filter(
            Set(candidates.prefix(copies(of: range.store, nodeRegistry))).contains)
        return range.store == .dist ? order(chosen, for: range) : chosen
    }

    /// The desired members of a range. `voting` and `following` are its current voters and
    /// learners.
    package static func members(
        of range: RangeID, nodeRegistry: NodeRegistry, away: Set<NodeID>, voting: [NodeID],
        following: [NodeID]
    ) -> (voters: [NodeID], learners: [NodeID]) {
        var away = away
        if isPartial(range.store, nodeRegistry) {
            // Never move a replica to a dead node, however recently it died.
            let dead = nodeRegistry.nodes.filter { $0.value.isOver && $0.value.epoch.rawValue > 0 }
                .keys
            away.formUnion(Set(dead).subtracting(voting + following))
        }
        let order = holders(of: range, nodeRegistry, away, voting)
        // A leaving node keeps its replicas while its clients disconnect.
        let leaving = (nodeRegistry.all(.leaves) + nodeRegistry.all(.left)).filter {
            !isPartial(range.store, nodeRegistry) || voting.contains($0) || following.contains($0)
        }
        let others = order + leaving
        if order.count == 2,
            let keeper = order.first(where: { voting.contains($0) && !away.contains($0) })
        {
            return ([keeper], others.filter { $0 != keeper })
        }
        let count = voterCount(order.count, votersMax: nodeRegistry.votersMax)
        var voters = Array(order.filter { !away.contains($0) }.prefix(count))
        for node in order where voters.count < count && away.contains(node) {
            if voting.contains(node) { voters.append(node) }
        }
        return (voters, others.filter { !voters.contains($0) })
    }
}
