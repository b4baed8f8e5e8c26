/// What replicas tell each other, and a replica its own storage.
///
/// Up to `timeoutNow` the numbers are part of the format between nodes; the rest never leaves one.
package enum MessageKind: UInt8, Sendable, CaseIterable {
    /// Entries for the leader to append, from a replica that does not lead.
    case propose = 1
    case append = 2
    case appendResponse = 3
    case vote = 4
    case voteResponse = 5
    case preVote = 6
    case preVoteResponse = 7
    case snapshot = 8
    case heartbeat = 9
    case heartbeatResponse = 10
    /// Asks the leader to hand over to `from`, whoever passes the wish on.
    case transferLeader = 11
    case readIndex = 12
    case readIndexResponse = 13
    /// Stand for election at once.
    case timeoutNow = 14

    case storageAppend = 15
    case storageAppendResponse = 16
    case storageApply = 17
    case storageApplyResponse = 18

    /// Whether it may travel between nodes.
    package var isForNetwork: Bool { rawValue <= Self.timeoutNow.rawValue }

    /// Whether it answers something that a member was asked.
    var isResponse: Bool {
        switch self {
        case .appendResponse, .voteResponse, .preVoteResponse, .heartbeatResponse,
            .readIndexResponse, .storageAppendResponse, .storageApplyResponse:
            true
        case .propose, .append, .vote, .preVote, .snapshot, .heartbeat, .transferLeader,
            .readIndex, .timeoutNow, .storageAppend, .storageApply:
            false
        }
    }

    /// Whether it promises something that must be on disk first: a vote, or entries held.
    var isPromise: Bool {
        self == .appendResponse || self == .voteResponse || self == .preVoteResponse
    }
}

/// One message of one group. Small enough to be passed by value; what few messages have hangs
/// behind one pointer.
package struct RaftMessage: Equatable, Sendable {
    package var kind: MessageKind
    /// A response that refuses.
    package var isRejected = false
    /// A vote that the old leader has asked for: it is given although that leader still lives.
    package var isTransfer = false
    package var to: ReplicaID
    package var from: ReplicaID
    /// The sender's term; zero for what has none: proposals, reads, and what is applied.
    package var term: UInt64
    /// The entry that this is about. For an append the one before the new entries, for a vote the
    /// candidate's last, for a response the last that is held, or the one that was refused.
    package var index: UInt64
    package var logTerm: UInt64
    package var commit: UInt64 = 0
    /// With a refused append, where the logs may agree. With heartbeats the newest round of reads
    /// that waits. With reads the reader's own number.
    package var hint: UInt64 = 0
    package var entries: [RaftEntry]
    private var attachment: Attachment = .none

    package init(
        _ kind: MessageKind, to: ReplicaID, from: ReplicaID = .none, term: UInt64 = 0,
        index: UInt64 = 0, logTerm: UInt64 = 0, entries: [RaftEntry] = []
    ) {
        self.kind = kind
        self.to = to
        self.from = from
        self.term = term
        self.index = index
        self.logTerm = logTerm
        self.entries = entries
    }
}

/// Work for the local log: everything of one batch that must be on disk before the responses go.
/// The snapshot first, then the message's entries.
package struct StorageWork: Equatable, Sendable {
    package var hardState: HardState?
    package var snapshot: RaftSnapshot? {
        get { storedSnapshot.value }
        set { storedSnapshot = Box(newValue) }
    }
    private var storedSnapshot: Box<RaftSnapshot>
    /// To be delivered when this and all work before it is on disk; some go to this replica.
    package var responses: [RaftMessage]

    package init(
        hardState: HardState? = nil, snapshot: RaftSnapshot? = nil, responses: [RaftMessage] = []
    ) {
        self.hardState = hardState
        storedSnapshot = Box(snapshot)
        self.responses = responses
    }
}

extension RaftMessage {
    private indirect enum Attachment: Equatable, Sendable {
        case none
        case snapshot(RaftSnapshot)
        case work(StorageWork)
    }

    /// Of a snapshot message, and of the response to storing one.
    package var snapshot: RaftSnapshot? {
        get {
            switch attachment {
            case .none: nil
            case .snapshot(let snapshot): snapshot
            case .work(let work): work.snapshot
            }
        }
        set { attachment = newValue.map { .snapshot($0) } ?? .none }
    }

    /// Of `storageAppend` and `storageApply`.
    package var work: StorageWork? {
        get { if case .work(let work) = attachment { work } else { nil } }
        set { attachment = newValue.map { .work($0) } ?? .none }
    }

    package var hasSnapshot: Bool { if case .snapshot = attachment { true } else { false } }
}

extension MessageKind: CustomStringConvertible {
    /// The name in lines of the log, and in scripts.
    package var description: String {
        switch self {
        case .propose: "MsgProp"
        case .append: "MsgApp"
        case .appendResponse: "MsgAppResp"
        case .vote: "MsgVote"
        case .voteResponse: "MsgVoteResp"
        case .preVote: "MsgPreVote"
        case .preVoteResponse: "MsgPreVoteResp"
        case .snapshot: "MsgSnap"
        case .heartbeat: "MsgHeartbeat"
        case .heartbeatResponse: "MsgHeartbeatResp"
        case .transferLeader: "MsgTransferLeader"
        case .readIndex: "MsgReadIndex"
        case .readIndexResponse: "MsgReadIndexResp"
        case .timeoutNow: "MsgTimeoutNow"
        case .storageAppend: "MsgStorageAppend"
        case .storageAppendResponse: "MsgStorageAppendResp"
        case .storageApply: "MsgStorageApply"
        case .storageApplyResponse: "MsgStorageApplyResp"
        }
    }
}
