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
        placementDue = nextAbsence()
        guard nodeRegistry.votersMax > 0 else { return }
        let away = Set(overSince.filter { $0.value + RangeLimits.absenceMax <= now }.keys)
        let isSettled = nodeRegistryChangedAt + RangeLimits.leadersSettle <= now
        if !isSettled {
            placementDue = min(placementDue, nodeRegistryChangedAt + RangeLimits.leadersSettle)
        }
        let isDrained = nodeRegistry[address.node]?.isDrained == true
        var isMoving = false
        for replica in replicas where replica.isLeading {
            let request = Placement.members(
                of: replica.descriptor.id, nodeRegistry: nodeRegistry, away: away,
                voting: replica.members.voters, following: replica.members.learners)
            let isPlaced =
                Set(request.voters) == Set(replica.members.voters)
                && Set(request.learners) == Set(replica.members.learners)
            let leader = Placement.leader(among: request.voters, nodeRegistry) ?? address.node
            // One at a time: whoever subscribes there waits until the new leader may answer.
            let isToMove = (isDrained || isSettled && !isMoving) && leader != address.node
            // An older wish that nobody could meet yet would be met one day.
            let isOverruled =
                replica.lastRequest.map {
                    $0.voters != request.voters || $0.learners != request.learners
                }
                ?? false
            if isPlaced, !isToMove, !isOverruled { continue }
            isMoving = isMoving || isPlaced
            _ = replicate(
                replica.descriptor.id, on: request.voters, learners: request.learners,
                leader: isToMove ? leader : nil)
            placementDue = min(placementDue, now + RangeLimits.placementRepeat)
        }
    }

    /// When the next node will have been away for long.
    private func nextAbsence() -> Instant {
        overSince.values.map { $0 + RangeLimits.absenceMax }.filter { $0 > now }.min()
            ?? .distantFuture
    }

    /// Notes since when nodes have no life that goes on.
    func recordAbsences() {
        for (node, known) in nodeRegistry.nodes {
            overSince[node] = known.isOver ? overSince[node] ?? now : nil
        }
        placementDue = .zero
        leasesDue = .zero
    }

    /// Whether no range that is homed here needs this node's vote: it may go.
    package var votesNowhere: Bool {
        replicas.allSatisfy { !$0.members.needsVote(of: address.node) }
    }
}
