import Base

/// One replica of one group: decides who leads and what is committed (Ongaro, "Consensus: Bridging
/// Theory and Practice").
///
/// A value without threads, sockets, files and clock. Not copyable, because a copy would vote and
/// count for itself, and cost a dozen references each time somebody asks it something. Ticks,
/// messages and proposals go in; what is to be done comes out as one `Ready`. It reads the stable
/// log through `RaftLogReader` and writes nothing itself. Owned by the loop that steps the group,
/// as long as the replica lives. Bounded by its options; what is stable and applied it does not
/// hold.
///
/// ```
///   receive, complete, tick, propose, read ...  ->  RaftNode  ->  ready()
///        ^                                                           |
///        +---- answers <---- others <---- send <---- persist <-------+---> apply -> advance()
/// ```
package struct RaftNode: ~Copyable {
    package let options: RaftOptions
    package internal(set) var term: UInt64 = 0
    /// Whom this replica voted for in the term.
    var vote = ReplicaID.none
    package internal(set) var role = RaftRole.follower
    package internal(set) var leader = ReplicaID.none
    var log: RaftLog
    package internal(set) var table: ProgressTable

    /// Goes out with the next batch, before anything of it is on disk.
    var messages: [RaftMessage] = []
    /// Goes out when everything up to here is on disk: votes and acknowledged entries, some of
    /// them to this replica.
    var promises: [RaftMessage] = []
    /// What `advance` tells this replica, if storage is synchronous.
    var completions: [RaftMessage] = []

    /// Who is to lead next; nobody unless leadership is being handed over.
    package internal(set) var transferee = ReplicaID.none
    /// No change of the configuration is proposed before this entry is applied.
    var pendingChangeIndex: UInt64 = 0
    /// Payload of the leader's entries that are not known to be applied. An estimate from below.
    var uncommittedByteCount: UInt64 = 0

    var reads = ReadQueue()
    /// Reads that came before the leader has committed an entry of its term.
    var earlyReads: [RaftMessage] = []
    var readStates: [ReadState] = []

    /// Ticks since the last election timeout, or since the leader was heard.
    var electionElapsedTicks = 0
    var heartbeatElapsedTicks = 0
    /// Drawn anew with every change of role: from `electionTicks` to just below twice that.
    package var electionTimeoutTicks = 0
    var random: SeededRandom

    /// The group stands still: nothing is to be done and nobody ticks. Only if the options allow
    /// it. Any message, proposal or read wakes a replica; a dead leader is not noticed, so the
    /// shell calls `wake` when it holds the leader's node for dead.
    package internal(set) var isQuiescent = false
    /// Whether a quorum was seen since the group last stood still; reads by lease need it.
    var isLeaseProven = true

    var lastSoftState: SoftState
    var lastHardState = HardState()
    let lines: LineSink

    /// Starts from what `stable` has persisted.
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
            // What was applied was committed, whether the commit index got to disk or not.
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

    var softState: SoftState { SoftState(leader: leader, role: role) }
    /// What it has promised, on disk or not yet.
    package var hardState: HardState { HardState(term: term, vote: vote, commit: log.committed) }
}

// MARK: - Sending

extension RaftNode {
    /// Puts a message into the next batch, or behind the next write if it promises something.
    mutating func send(_ message: consuming RaftMessage) {
        if message.from == .none { message.from = id }
        switch message.kind {
        case .vote, .preVote, .voteResponse, .preVoteResponse:
            // The term that is voted on, which need not be ours.
            invariant(message.term != 0, "\(message.kind) without a term")
        case .propose, .readIndex:
            break
        case .append, .appendResponse, .snapshot, .heartbeat, .heartbeatResponse, .transferLeader,
            .readIndexResponse, .timeoutNow, .storageAppend, .storageAppendResponse, .storageApply,
            .storageApplyResponse:
            message.term = term
        }
        if message.kind.isPromise {
            promises.append(message)
        } else {
            invariant(message.to != id, "\(id) sends \(message.kind) to itself")
            messages.append(message)
        }
    }
}

// MARK: - Roles

extension RaftNode {
    /// Forgets what belonged to the last role.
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
        earlyReads = []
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

    /// Changes neither term nor vote.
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
        // There may be a change among the entries that wait for their commit. To wait for all of
        // them is cheaper than to look.
        pendingChangeIndex = log.last.index
        let isAppended = append([RaftEntry()])
        invariant(isAppended, "the first entry of a term was dropped")
        lines.info("\(id) became leader at term \(term)")
    }
}
