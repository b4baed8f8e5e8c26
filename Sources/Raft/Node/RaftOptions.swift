/// How the leader makes sure that it may answer a read.
package enum ReadMode: Sendable {
    /// It asks a quorum whether it still leads.
    case safe
    /// It trusts its lease, which ends when no quorum answers during an election timeout: cheaper,
    /// and right only while the clocks of the nodes run at about the same speed, and while a
    /// replica that has restarted does not vote for an election timeout. Needs `checksQuorum`.
    case lease
}

/// How one replica of a group behaves. Fixed while it lives.
package struct RaftOptions: Sendable {
    package var id: ReplicaID
    /// Ticks without a leader until a follower stands for election: this many, and up to twice as
    /// many by chance. More than `heartbeatTicks`.
    package var electionTicks = 10
    package var heartbeatTicks = 1
    /// The chance in election timeouts.
    package var seed: UInt64 = 1
    /// The state machine has applied everything up to here; nothing of it is handed out again.
    package var applied: UInt64 = 0
    /// Whether storage answers later, by the responses attached to its messages.
    package var hasAsynchronousStorage = false
    /// Weight of the entries in one append; a single entry may weigh more.
    package var messageWeightMax: UInt64 = .max
    /// Weight of the entries that are handed out and not yet applied; nil: as one append.
    package var applyingWeightMax: UInt64?
    /// While so much payload waits for its commit, proposals are dropped. The last one that is
    /// taken may go beyond it.
    package var uncommittedByteCountMax: UInt64 = .max
    /// Appends on their way to one follower.
    package var inflightCountMax = 256
    package var inflightByteCountMax: UInt64 = .max
    /// Whether a leader steps down that no quorum answers, and followers of a living leader refuse
    /// to vote.
    package var checksQuorum = false
    /// Whether a candidate first asks if it could win, so that a replica that was cut off does not
    /// disturb the others when it is back.
    package var hasPreVote = false
    package var readMode = ReadMode.safe
    /// Whether a follower drops proposals instead of passing them to the leader.
    package var dropsForeignProposals = false
    /// Whether a change of the configuration enters the log although it does not fit the
    /// configuration that is active now. For a shell that orders changes itself.
    package var acceptsAnyChange = false
    /// Whether a leader that is removed, or becomes a learner, steps down at once.
    package var stepsDownOnRemoval = false
    /// Whether the group stops its clock while nothing happens. See `RaftNode.isQuiescent`. Needs
    /// `checksQuorum`.
    package var isQuiescenceAllowed = false
    /// By how much at least the term of an imposed entry exceeds all before it: see `force`.
    package var forcedTermLeap = UInt64.max

    package init(id: ReplicaID) { self.id = id }

    /// What is wrong with the options, if anything.
    package var fault: String? {
        if id == .none || id.isLocalThread { return "\(id) is not a valid replica id" }
        if heartbeatTicks <= 0 || electionTicks <= heartbeatTicks {
            return "heartbeatTicks must be positive and less than electionTicks"
        }
        if inflightCountMax <= 0 || inflightByteCountMax == 0 {
            return "the limits on appends in flight must be positive"
        }
        if (readMode == .lease || isQuiescenceAllowed) && !checksQuorum {
            return "lease reads and quiescence require checksQuorum"
        }
        return nil
    }
}
