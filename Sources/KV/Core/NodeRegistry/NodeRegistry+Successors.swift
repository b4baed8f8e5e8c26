import Base

/// Recognizes a machine that has lost its data and has joined again under a new ID.
extension NodeRegistry {
    /// For each dead node that is not expected back, the live node that has taken its place. A
    /// wrong guess costs only an early move of replicas.
    package var successors: [NodeID: NodeID] {
        var found: [NodeID: NodeID] = [:]
        for (node, dead) in nodes where dead.isOver && dead.standing == .stays {
            found[node] = nodes.filter { succeeds($0.value, dead) }.keys.min()
        }
        return found
    }

    private func succeeds(_ node: Node, _ dead: Node) -> Bool {
        guard node.role.storesData, dead.role.storesData else { return false }
        guard !node.isOver, node.standing == .stays else { return false }
        if node.address != nil, node.address == dead.address { return true }
        // A pod keeps its name but not its address. Nodes that share a host also share a name.
        return !node.name.isEmpty && node.name == dead.name && node.epoch == LivenessEpoch(1)
            && node.changedAt > dead.changedAt
            && nodes.values.count { $0.name == node.name && $0.standing != .gone } == 2
    }
}
