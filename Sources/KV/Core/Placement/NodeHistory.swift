import Base

/// For how long each node has been dead or in service, as one host has observed it.
///
/// Owned by a `PlacementScheduler`. Invariant: it has an entry only for nodes of the last recorded
/// registry, and a node is never both fenced and in service.
package struct NodeHistory {
    private var fencedSince: [NodeID: Instant] = [:]
    private var inService: [NodeID: (epoch: LivenessEpoch, since: Instant)] = [:]
    private var replaced: Set<NodeID> = []

    package init() {}

    /// Call it for every update of the registry.
    package mutating func record(_ nodeRegistry: NodeRegistry, at now: Instant) {
        let old = self
        self = NodeHistory()
        replaced = Set(nodeRegistry.successors.keys)
        for (node, known) in nodeRegistry.nodes where known.role.storesData {
            if known.isOver { fencedSince[node] = old.fencedSince[node] ?? now }
            guard known.isInService else { continue }
            // A restart begins the wait again, even if no update showed the node as fenced.
            let earlier = old.inService[node].flatMap { $0.epoch == known.epoch ? $0 : nil }
            inService[node] = earlier ?? (known.epoch, now)
        }
    }

    /// The nodes that have been fenced for `RangeLimits.absenceMax`, or that have a successor.
    package func away(at now: Instant) -> Set<NodeID> {
        replaced.union(fencedSince.filter { $0.value + RangeLimits.absenceMax <= now }.keys)
    }

    /// The nodes that have been in service for `RangeLimits.nodeSettle` without interruption.
    package func settled(at now: Instant) -> Set<NodeID> {
        Set(inService.filter { $0.value.since + RangeLimits.nodeSettle <= now }.keys)
    }

    /// The next time at which a node becomes away or settled.
    func nextChange(after now: Instant) -> Instant {
        let times =
            fencedSince.values.map { $0 + RangeLimits.absenceMax }
            + inService.values.map { $0.since + RangeLimits.nodeSettle }
        return times.filter { $0 > now }.min() ?? .distantFuture
    }
}
