/// The state that must be persisted in addition to the log. Without it, a replica could vote twice
/// in one term after a crash.
package struct HardState: Equatable, Sendable {
    package var term: UInt64
    /// The replica that this one voted for in the current term.
    package var vote: ReplicaID
    package var commit: UInt64

    package init(term: UInt64 = 0, vote: ReplicaID = .none, commit: UInt64 = 0) {
        self.term = term
        self.vote = vote
        self.commit = commit
    }
}

/// A replica's role in its group.
package enum RaftRole: Sendable {
    case follower
    /// Checks whether it could win an election, without disrupting the group.
    case preCandidate
    case candidate
    case leader
}

/// Volatile state that is useful to the shell and need not be persisted.
package struct SoftState: Equatable, Sendable {
    package var leader: ReplicaID
    package var role: RaftRole

    package init(leader: ReplicaID, role: RaftRole) {
        self.leader = leader
        self.role = role
    }
}

/// The result of a read request. Once `index` is applied, the state machine can serve the read
/// linearizably.
package struct ReadState: Equatable, Sendable {
    package var index: UInt64
    /// The context number that the reader supplied.
    package var context: UInt64

    package init(index: UInt64, context: UInt64) {
        self.index = index
        self.context = context
    }
}

extension RaftRole: CustomStringConvertible {
    package var description: String {
        switch self {
        case .follower: "StateFollower"
        case .preCandidate: "StatePreCandidate"
        case .candidate: "StateCandidate"
        case .leader: "StateLeader"
        }
    }
}
