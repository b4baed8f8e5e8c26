import Base

/// Ranges follow the roster: each leader sees to it that the nodes which `Placement` names
/// replicate its range, and those alone.
///
/// ```
///  roster or leadership changes -> Placement -> differs from the group's members: membersWish
///                                            -> looked at again until it does not
///  no change for a while -> the range's first voter leads: membersWish, range by range
/// ```
extension RangeHost {
    func placeReplicas() {
        for request in placement.plan(replicas, on: address.node, in: nodeRegistry, at: now) {
            _ = replicate(
                request.range, on: request.voters, learners: request.learners,
                leader: request.leader)
        }
    }

    /// Whether no range that is homed here needs this node's vote: it may go.
    package var votesNowhere: Bool {
        replicas.allSatisfy { !$0.members.needsVote(of: address.node) }
    }
}
