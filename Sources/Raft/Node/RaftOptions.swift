/// How the leader confirms that it may serve a read.
package enum ReadMode: Sendable {
    /// The leader confirms its leadership with a quorum.
    case safe
    /// The leader relies on its lease, which ends if no quorum responds within an election timeout.
    /// This is cheaper, but is correct only if the nodes' clocks run at about the same rate and a
    /// restarted replica does not vote for one election timeout. Requires `checksQuorum`.
    case lease
}

/// The options of one replica. They are fixed for its lifetime.
package struct RaftOptions: Sendable {
    package var id: ReplicaID
    /// The minimum number of ticks without a leader before a follower starts an election. The
    /// actual timeout is randomized up to twice this. Must be greater than `heartbeatTicks`.
    package var electionTicks = 10
    package var heartbeatTicks = 1
    /// The seed for randomizing election timeouts.
    package var seed: UInt64 = 1
    /// The index up to which the state machine has already applied the log. Those entries are not
    /// handed out again.
    package var applied: UInt64 = 0
    /// Whether storage completes its work asynchronously and reports through the responses attached
    /// to its messages.
    package var hasAsynchronousStorage = false
    /// The maximum weight of the entries in one append. A single entry may exceed it.
    package var messageWeightMax: UInt64 = .max
    /// The maximum weight of the entries that are handed out but not yet applied. If nil,
    /// `messageWeightMax` is used.
    package var applyingWeightMax: UInt64?
    /// Proposals are dropped while this many payload bytes are uncommitted. The last accepted
    /// proposal may exceed the limit.
    package var uncommittedByteCountMax: UInt64 = .max
    /// The limits on appends in flight to one follower.
    package var inflightCountMax = 256
    package var inflightByteCountMax: UInt64 = .max
    /// A probe with more payload bytes is sent empty. It is repeated with every heartbeat, which
    /// would fill a thin link with copies.
    package var probeByteCountMax: UInt64 = .max
    /// Enables CheckQuorum: a leader steps down if no quorum responds, and followers of a live
    /// leader refuse to vote.
    package var checksQuorum = false
    /// Enables PreVote: a candidate first checks whether it could win, so that a partitioned
    /// replica does not disrupt the group when it rejoins.
    package var hasPreVote = false
    package var readMode = ReadMode.safe
    /// Whether a follower drops proposals instead of forwarding them to the leader.
    package var disablesProposalForwarding = false
    /// Whether a configuration change is appended even if it is invalid for the current
    /// configuration. For a shell that serializes changes itself.
    package var acceptsAnyChange = false
    /// Whether a leader steps down immediately when it is removed or demoted to a learner.
    package var stepsDownOnRemoval = false
    /// Whether the group stops ticking while it is idle. See `RaftNode.isQuiescent`. Requires
    /// `checksQuorum`.
    package var isQuiescenceAllowed = false
    /// The minimum amount by which a forced entry's term exceeds all earlier terms. See `force`.
    package var forcedTermLeap = UInt64.max

    package init(id: ReplicaID) { self.id = id }

    /// Why the options are invalid, or nil if they are valid.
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
