import Base

/// Replica placement. Each leader reconfigures its range so that exactly the nodes chosen by
/// `Placement` from the node registry replicate it.
///
/// ```
///   registry or leadership changes -> Placement -> differs from the members: reconfigure
///                                               -> checked again until they match
/// ```
extension RangeHost {
    func placeReplicas() {
        let requests = placement.plan(replicas, among: map, in: nodeRegistry, at: now)
        for request in requests {
            _ = replicate(request.range, on: request.voters, learners: request.learners)
        }
    }

    /// Whether no range homed here needs this node's vote, so that the node may leave.
    package var isVoterInNoRange: Bool {
        !isMovingHome && replicas.allSatisfy { !$0.members.needsVote(of: address.node) }
    }
}
