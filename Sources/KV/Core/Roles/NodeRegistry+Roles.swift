import Base

/// The membership of front nodes, and changes of role.
///
/// A front node is a member for one epoch only:
/// ```
///   admitFront --> joining --begin--> alive --fence--> gone --admitFront--> joining ...
///                     +---------------fence------------^
/// ```
/// The next front node takes over the ID of one that is gone, with a higher epoch. To the ranges
/// that is a restart, so the registry and every table by node ID grow only with the number of front
/// nodes that run together.
///
/// Invariants:
/// - An ID and epoch are given to one ticket only.
/// - A record never changes between `front` and another role while it is a member, so the ID of a
///   front node has never voted. A node that becomes a front node leaves and joins again.
extension NodeRegistry {
    /// Whether the cluster version allows roles other than `full`.
    package var supportsRoles: Bool { activeVersion?.hasNodeRoles == true }

    /// False for an unknown node.
    package func isFront(_ node: NodeID) -> Bool { nodes[node]?.role == .front }

    /// The number of live nodes that take clients.
    package var servingCount: Int { nodes.values.count { !$0.isOver && $0.role != .store } }

    /// The IDs of front nodes, including those that are gone, sorted.
    package var fronts: [NodeID] { nodes.filter { $0.value.role == .front }.keys.sorted() }

    /// The nodes with the given membership status that store data, sorted by ID.
    package func storing(_ standing: Standing) -> [NodeID] { all(standing).filter { !isFront($0) } }

    /// The identity of each front node that is joining, by its ticket.
    package var admissions: [UInt64: FrontAdmission] {
        var found: [UInt64: FrontAdmission] = [:]
        for (node, known) in nodes where known.isJoining {
            found[known.ticket] = FrontAdmission(node: node, epoch: known.nextEpoch)
        }
        return found
    }

    /// Whether this registry still describes an earlier holder of a front node's ID.
    func predatesAdmission(of node: NodeID, in epoch: LivenessEpoch) -> Bool {
        nodes[node].map { $0.role == .front && $0.nextEpoch < epoch } ?? false
    }

    /// Whether a member has been admitted with this ticket.
    package func hasAdmitted(_ request: FrontRequest) -> Bool {
        nodes.values.contains { $0.ticket == request.ticket && $0.standing != .gone }
    }

    /// Whether a node whose `cluster.role` is `role` has yet to propose `setRole`.
    package func lacksRole(_ role: NodeRole, of node: NodeID) -> Bool {
        guard supportsRoles, let known = nodes[node] else { return false }
        return known.role != role && !known.isRejoining
    }

    /// What a node must wait for before it may serve in `role`, as text for the operator.
    package func obstacle(to role: NodeRole, of node: NodeID) -> String? {
        guard let known = nodes[node], known.isRejoining || role == .front && known.role != .front
        else { return nil }
        return storing(.stays).contains { $0 != node }
            ? "other nodes to take over this node's replicas, because its role changes"
            : "a node with cluster.role full or store to join, because this is the last node that "
                + "stores data"
    }

    // MARK: Changes

    /// `replicas` are the nodes in the Raft group of `system`. Their IDs are not reused, because
    /// its leader would expect the new node to have the old one's log.
    mutating func admitFront(
        _ request: FrontRequest, _ address: ListenAddress, at position: UInt64, time: WallTime,
        replicas: [NodeID]
    ) -> NodeRegistryResponse {
        guard supportsRoles, votersMax > 0 else { return .outdated }
        guard !hasAdmitted(request) else { return .done }
        let vacant = all(.gone).filter { isFront($0) && !replicas.contains($0) }
        let reused = vacant.first { nodes[$0]?.address == address } ?? vacant.first
        let node = reused ?? NodeID(request.ticket)
        var admitted = Node()
        if let reused, let old = nodes[reused] {
            // The time keeps epochs unique even if a recovery has lost an admission.
            admitted.epoch = max(old.nextEpoch, LivenessEpoch(time.milliseconds / 1_000))
            admitted.endedAt = old.endedAt
            admitted.earlierEnds = old.earlierEnds
        } else {
            guard nodes[node] == nil, fronts.count < RoleLimits.frontNodesMax, makeRoom(for: node)
            else { return .full }
        }
        (admitted.role, admitted.ticket) = (.front, request.ticket)
        (admitted.address, admitted.isDrained) = (address, request.isDrained)
        change(node, at: position) { $0 = admitted }
        return .done
    }

    /// Forgets a front node whose epoch has not begun. That epoch is fenced too, because the node
    /// may be running.
    mutating func cancelAdmission(of node: NodeID, at position: UInt64) {
        change(node, at: position) { ($0.epoch, $0.standing) = ($0.nextEpoch, .gone) }
    }

    mutating func setRole(
        _ role: NodeRole, of node: NodeID, in epoch: LivenessEpoch, at position: UInt64
    ) -> NodeRegistryResponse {
        guard supportsRoles else { return .outdated }
        guard isAlive(node, epoch), !isFront(node) else { return .unknown }
        guard lacksRole(role, of: node) else { return .done }
        guard role == .front else {
            change(node, at: position) { $0.role = role }
            return .done
        }
        guard storing(.stays).contains(where: { $0 != node }) else { return .last }
        change(node, at: position) {
            $0.isRejoining = true
            if $0.standing == .stays { $0.standing = .leaves }
        }
        return .done
    }
}

extension NodeRegistry.Node {
    /// Whether this is a front node that has been admitted, and whose epoch has not begun.
    package var isJoining: Bool { role == .front && isOver && standing == .stays }

    /// Whether MQTT clients may be sent to the node.
    package var acceptsClients: Bool { isInService && role.servesClients }

    var nextEpoch: LivenessEpoch { LivenessEpoch(epoch.rawValue &+ 1) }
}
