import Base
import Raft

/// The first election in the upper half of a split.
///
/// ```
///   the parent's leader applies the split --> opens the half and requests votes at once
///   a follower that has not applied it yet --> keeps the request, and votes when it has
/// ```
/// Without the second step, the request would be lost whenever the leader applies the split first,
/// and the half would have no leader for an election timeout. To Raft it is a delayed message.
extension ConsensusMachine {
    /// Opens a replica, and starts or continues the first election if its group is new.
    func openAndElect(_ opened: OpenedReplica, home: WorkerAddress) {
        let range = opened.covered.range
        let request = uninitializedReplicas[range]?.voteRequest
        open(opened, home: home)
        guard let group = groups[range], !group.isAlone,
            group.log.lastIndex == AppliedState.firstIndex
        else { return }
        if let request {
            var writer = ByteWriter(capacity: 64)
            writer.append(rangeID: range)
            request.message.encode(into: &writer)
            writer.withSpan { body in
                var reader = ByteReader(body)
                try? receiveMessage(body, &reader, from: request.sender)
            }
        }
        // Skip the pre-vote, so that the first voter, which also campaigns, finds a higher term.
        if opened.isCandidate, group.node.term == opened.covered.term {
            group.node.campaignWithoutPreVote()
            markDirty(group)
        }
    }
}
