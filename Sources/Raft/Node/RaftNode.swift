import Base

/// The Raft state machine of one replica in one group. It decides which replica leads and which
/// entries are committed (Ongaro, "Consensus: Bridging Theory and Practice").
///
/// It is a pure value with no threads, sockets, files or clock. Ticks, messages and proposals go
/// in, and the resulting work comes out as one `Ready`. It reads the stable log through
/// `RaftLogReader` and writes nothing itself.
///
/// It is noncopyable, because a copy would vote and count votes independently, and because copying
/// would retain a dozen references on every access. It is owned by the loop that steps the group,
/// for the replica's lifetime. Its options bound its memory. It does not hold entries that are
/// stable and applied.
///
/// ```
///    receive, complete, tick, propose, read ...  ->  RaftNode  ->  ready()
///         ^                                                           |
///         +--- responses <---- peers <---- send <---- persist <-------+---> apply -> advance()
/// ```
package struct RaftNode: ~Copyable {
    package private(set) var options: RaftOptions
    package internal(set) var term: UInt64 = 0
    /// The replica that this one voted for in the current term.
    var vote = ReplicaID.none
    package internal(set) var role = RaftRole.follower
    package internal(set) var leader = ReplicaID.none
    var log: RaftLog
    package internal(set) var table: ProgressTable

    /// Messages that are sent with the next batch, without waiting for the batch to be persisted.
    var messages: [RaftMessage] = []
    /// Messages that may be sent only once all earlier state is on disk: votes and append
    /// acknowledgements. Some are addressed to this replica.
    var messagesAfterAppend: [RaftMessage] = []
    /// With synchronous storage, the messages that `advance` delivers to this replica.
    var completions: [RaftMessage] = []

    /// The target of the leadership transfer in progress, or `.none`.
    package internal(set) var transferee = ReplicaID.none
    /// No configuration change may be proposed until this index is applied.
    var pendingChangeIndex: UInt64 = 0
    /// The payload size of the leader's entries that are not known to be applied. This is a lower
    /// bound.
    var uncommittedByteCount: UInt64 = 0

    var reads = ReadQueue()
    /// Reads that arrived before the leader committed an entry in its term.
    var deferredReads: [RaftMessage] = []
    var readStates: [ReadState] = []

    /// Ticks since the last election timeout or the last message from the leader.
    var electionElapsedTicks = 0
    var heartbeatElapsedTicks = 0
    /// The randomized election timeout, from `electionTicks` to just below twice that. It is drawn
    /// again on every role change.
    package var electionTimeoutTicks = 0
    var random: SeededRandom

    /// True while the group is idle and does not tick, which `isQuiescenceAllowed` must permit. Any
    /// message, proposal or read wakes the replica. A quiescent replica does not notice a dead
    /// leader, so the shell calls `wake` when it considers the leader's node dead.
    package internal(set) var isQuiescent = false
    /// Whether a quorum has responded since the group last quiesced. Lease reads require this.
    var isLeaseProven = true

    var lastSoftState: SoftState
    var lastHardState = HardState()
    private(set) var lines: LineSink

    /// Creates a replica from the state persisted in `stable`.
    package init(_ options: RaftOptions, reading stable: any RaftLogReader, lines: LineSink = .none)
    {
        invariant(options.fault == nil, "replica \(options.id): \(options.fault ?? "")")
        self.options = options
        self.lines = lines
        random = SeededRandom(seed: options.seed)
        log = RaftLog(
            stable, applyingWeightMax: options.applyingWeightMax ?? options.messageWeightMax,
            lines: lines)
        table = ProgressTable(
            stable.configuration, lastIndex: log.last.index,
            inflights: InflightWindow(
                countMax: options.inflightCountMax, byteCountMax: options.inflightByteCountMax))
        lastSoftState = SoftState(leader: .none, role: .follower)
        lines.info("\(options.id) switched to configuration \(table.configuration)")
        if stable.hardState != HardState() {
            log.restoreCommit(stable.hardState.commit)
            term = stable.hardState.term
            vote = stable.hardState.vote
        }
        if options.applied > 0 {
            // Applied entries were committed, even if the commit index did not reach the disk.
            log.restoreCommit(options.applied)
            log.didApply(upTo: options.applied, weight: 0)
        }
        becomeFollower(term: term, leader: .none)
        lastHardState = hardState
        let peers = table.configuration.voters.all.ids.map(\.description).joined(separator: ",")
        lines.info(
            "newRaft \(id) [peers: [\(peers)], term: \(term), commit: \(log.committed), applied: "
                + "\(log.applied), lastindex: \(log.last.index), lastterm: \(log.last.term)]")
    }

    package var id: ReplicaID { options.id }
    package var configuration: GroupConfiguration { table.configuration }
    package var committedIndex: UInt64 { log.committed }
    package var appliedIndex: UInt64 { log.applied }
    package var lastEntry: EntryID { log.last }

    /// Returns nil if the entry is compacted, or after the end of the log.
    package func term(ofEntry index: UInt64) -> UInt64? { try? log.term(at: index) }

    package func contains(_ entry: EntryID) -> Bool { log.contains(entry) }

    var softState: SoftState { SoftState(leader: leader, role: role) }
    /// The current hard state, which may not be persisted yet.
    package var hardState: HardState { HardState(term: term, vote: vote, commit: log.committed) }
}

// MARK: - Sending

extension RaftNode {
    /// Queues a message for the next batch. A message that asserts persisted state is held until
    /// the next write has completed.
    mutating func send(_ message: consuming RaftMessage) {
        if message.from == .none { message.from = id }
        switch message.kind {
        case .vote, .preVote, .voteResponse, .preVoteResponse:
            // These messages carry the term being voted on, which may differ from the current term.
            invariant(message.term != 0, "\(message.kind) without a term")
        case .propose, .readIndex:
            break
        case .append, .appendResponse, .snapshot, .heartbeat, .heartbeatResponse, .transferLeader,
            .readIndexResponse, .timeoutNow, .storageAppend, .storageAppendResponse, .storageApply,
            .storageApplyResponse:
            message.term = term
        }
        if message.kind.requiresPersistence {
            messagesAfterAppend.append(message)
        } else {
            invariant(message.to != id, "\(id) sends \(message.kind) to itself")
            messages.append(message)
        }
    }
}

// MARK: - Roles

extension RaftNode {
    /// Clears the state of the previous role.
    mutating func reset(term newTerm: UInt64) {
        if term != newTerm {
            term = newTerm
            vote = .none
        }
        leader = .none
        transferee = .none
        electionElapsedTicks = 0
        heartbeatElapsedTicks = 0
        electionTimeoutTicks = options.electionTicks + random.below(options.electionTicks)
        table.resetVotes()
        let last = log.last.index
        for position in table.members.indices {
            let isOwn = table.members[position].id == id
            table.members[position].reset(match: isOwn ? last : 0, next: last + 1)
        }
        pendingChangeIndex = 0
        uncommittedByteCount = 0
        reads = ReadQueue()
        deferredReads = []
        isQuiescent = false
        isLeaseProven = true
    }

    mutating func becomeFollower(term newTerm: UInt64, leader newLeader: ReplicaID) {
        reset(term: newTerm)
        leader = newLeader
        role = .follower
        lines.info("\(id) became follower at term \(term)")
    }

    mutating func becomeCandidate() {
        invariant(role != .leader, "a leader cannot become a candidate")
        reset(term: term + 1)
        vote = id
        role = .candidate
        lines.info("\(id) became candidate at term \(term)")
    }

    /// Becoming a pre-candidate changes neither the term nor the vote.
    mutating func becomePreCandidate() {
        invariant(role != .leader, "a leader cannot become a pre-candidate")
        table.resetVotes()
        leader = .none
        role = .preCandidate
        lines.info("\(id) became pre-candidate at term \(term)")
    }

    mutating func becomeLeader() {
        invariant(role == .candidate, "\(role) cannot become leader")
        reset(term: term)
        leader = id
        role = .leader
        guard let own = table.position(of: id) else {
            invariantFailed("\(id) became leader but is not a member")
        }
        table.members[own].becomeReplicate()
        table.members[own].isRecentlyActive = true
        // The uncommitted entries may include a configuration change. Waiting for all of them is
        // cheaper than scanning them.
        pendingChangeIndex = log.last.index
        let isAppended = append([RaftEntry()])
        invariant(isAppended, "the first entry of a term was dropped")
        lines.info("\(id) became leader at term \(term)")
    }
}
