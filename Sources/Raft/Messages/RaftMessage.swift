/// The types of messages between replicas, and between a replica and its local storage.
///
/// The raw values up to `timeoutNow` are part of the wire format. The other kinds never leave a
/// node.
package enum RaftMessageKind: UInt8, Sendable, CaseIterable {
    /// A proposal that a non-leader forwards for the leader to append.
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
    /// Asks the leader to transfer leadership to `from`, regardless of which replica forwards the
    /// request.
    case transferLeader = 11
    case readIndex = 12
    case readIndexResponse = 13
    /// Tells the recipient to start an election immediately.
    case timeoutNow = 14

    case storageAppend = 15
    case storageAppendResponse = 16
    case storageApply = 17
    case storageApplyResponse = 18

    /// Whether the message may be sent between nodes.
    package var isForNetwork: Bool { rawValue <= Self.timeoutNow.rawValue }

    /// Whether the message is a response to a request.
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

    /// Whether the message asserts state that must be persisted before it is sent: a vote, or
    /// appended entries.
    var requiresPersistence: Bool {
        self == .appendResponse || self == .voteResponse || self == .preVoteResponse
    }
}

/// A Raft message within one group. It is small enough to pass by value, because rarely used fields
/// are boxed behind one pointer.
package struct RaftMessage: Equatable, Sendable {
    package var kind: RaftMessageKind
    /// True for a response that rejects the request.
    package var isRejected = false
    /// Marks a vote request for a leadership transfer. The vote may be granted even though the
    /// current leader is still alive.
    package var isTransfer = false
    package var to: ReplicaID
    package var from: ReplicaID
    /// The sender's term, or zero for messages that have none: proposals, reads and apply messages.
    package var term: UInt64
    /// The index that the message refers to. In an append, it is the index before the new entries.
    /// In a vote request, it is the candidate's last index. In a response, it is the last index
    /// accepted, or the index that was rejected.
    package var index: UInt64
    package var logTerm: UInt64
    package var commit: UInt64 = 0
    /// In an append rejection, the index at which the logs may match. In a heartbeat, the latest
    /// pending read round. In a read, the reader's context number.
    package var hint: UInt64 = 0
    package var entries: [RaftEntry]
    private var attachment: Attachment = .none

    package init(
        _ kind: RaftMessageKind, to: ReplicaID, from: ReplicaID = .none, term: UInt64 = 0,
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

/// One batch of writes for the local log, all of which must be on disk before the responses are
/// sent. The snapshot is written first, then the message's entries.
package struct StorageWork: Equatable, Sendable {
    package var hardState: HardState?
    package var snapshot: RaftSnapshot? {
        get { storedSnapshot.value }
        set { storedSnapshot = Box(newValue) }
    }
    private var storedSnapshot: Box<RaftSnapshot>
    /// The messages to deliver once this work and all earlier work is on disk. Some are addressed
    /// to this replica.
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

    /// Set on a snapshot message, and on the response to storing a snapshot.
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

    /// Set on `storageAppend` and `storageApply` messages.
    package var work: StorageWork? {
        get { if case .work(let work) = attachment { work } else { nil } }
        set { attachment = newValue.map { .work($0) } ?? .none }
    }

    package var hasSnapshot: Bool { if case .snapshot = attachment { true } else { false } }
}

extension RaftMessageKind: CustomStringConvertible {
    /// The name used in log messages and test scripts.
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
