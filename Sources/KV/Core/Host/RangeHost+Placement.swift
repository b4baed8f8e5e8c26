import Base

/// Replica placement. Each leader reconfigures its range so that exactly the nodes chosen by
/// `Placement` from the node registry replicate it.
///
/// ```
///   registry or leadership changes -> Placement -> differs from the members: reconfigure
///                                               -> checked again until they match
///   no change for a while -> leadership moves to the first voter, one range at a time
/// ```
extension RangeHost {
    func placeReplicas() {
        for request in placement.plan(replicas, on: address.node, in: nodeRegistry, at: now) {
            _ = replicate(
                request.range, on: request.voters, learners: request.learners,
                leader: request.leader)
        }
    }

    /// Whether no range homed here needs this node's vote, so that the node may leave.
    package var isVoterInNoRange: Bool {
        replicas.allSatisfy { !$0.members.needsVote(of: address.node) }
    }
}
