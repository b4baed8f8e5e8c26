/// Replication to the followers that a commit does not need.
///
/// A follower is *spare* if the last commit happened without it. `proposeDeferringNotice` may skip
/// spare followers, which then write several entries with one sync. They get those entries with
/// the next commit notice, after their next response, or from `sendToSpares`. Each commit notice
/// lets all followers compete again, so the fastest ones form the quorum.
///
/// Skipping a follower has the same effect as a slow network, so it cannot affect safety.
extension RaftNode {
    /// Whether an uncommitted entry has not been sent to a spare follower.
    package var isWithholdingUncommitted: Bool {
        let last = log.last.index
        return role == .leader && log.committed < last
            && table.members.contains { $0.isSpare && $0.state == .replicate && $0.next <= last }
    }

    /// Sends the spare followers what they lack. Call it when a commit takes unusually long.
    package mutating func sendToSpares() {
        guard role == .leader else { return }
        var slice = SentSlice()
        for position in table.members.indices where table.members[position].isSpare {
            table.members[position].isSpare = false
            _ = trySendAppend(to: position, evenIfEmpty: false, &slice)
        }
    }

    mutating func markSpares() {
        for position in table.members.indices where table.members[position].id != id {
            let isSpare = table.members[position].match < log.committed
            table.members[position].isSpare = isSpare
        }
    }

    mutating func sendAppendSkippingSpares() {
        var slice = SentSlice()
        for position in table.members.indices where table.members[position].id != id {
            if table.members[position].isSpare, table.members[position].state == .replicate {
                continue
            }
            _ = trySendAppend(to: position, evenIfEmpty: true, &slice)
        }
    }
}
