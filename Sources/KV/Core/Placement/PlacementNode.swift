import Base

/// What placement knows about a node that stores data and is not leaving.
struct PlacementNode {
    let id: NodeID
    /// Equal for the nodes of one zone. A node without `cluster.zone` is a zone of its own, so that
    /// naming the zones one node at a time does not draw every range to the first node.
    let zone: Int
    let isAlive: Bool
    /// Dead for `RangeLimits.absenceMax`, or replaced by another node.
    let isAway: Bool
    /// In service for `RangeLimits.nodeSettle`.
    let isSettled: Bool

    /// The staying nodes, sorted by ID.
    static func all(in nodeRegistry: NodeRegistry, away: Set<NodeID>, settled: Set<NodeID>)
        -> [PlacementNode]
    {
        let ids = nodeRegistry.storing(.stays)
        let zones = ids.map { nodeRegistry[$0]?.zone ?? "" }
        return ids.enumerated().map { index, id in
            PlacementNode(
                id: id,
                zone: zones[index].isEmpty ? index : zones.firstIndex(of: zones[index]) ?? 0,
                isAlive: nodeRegistry[id]?.isOver == false, isAway: away.contains(id),
                isSettled: settled.contains(id))
        }
    }

    /// The rendezvous hash of a range and this node. It is the same in every process.
    func score(for range: RangeID) -> UInt64 {
        var ofNode = SeededRandom(seed: id.rawValue)
        var ofPair = SeededRandom(
            seed: ofNode.next() ^ range.number ^ UInt64(range.store.rawValue) << 56)
        return ofPair.next()
    }
}
