import Base

/// One loop's state for another node: the outgoing connection, the unacknowledged blocks, and the
/// receive state for that node's loops.
struct LinkPeer: ~Copyable {
    let node: NodeID
    /// True once the owner has called `setPeer`. Otherwise the peer is provisional: it sent a block
    /// first, and it is removed at `provisionalDeadline`.
    var isSet = false
    var provisionalDeadline = Instant.distantFuture
    /// The latest known epoch of the node.
    var incarnation: LivenessEpoch?
    /// The slot of the outgoing connection, or -1 if there is none.
    var connection: Int32 = -1
    /// The listen address that the peer announced in its last welcome.
    var address: ListenAddress?
    /// When to dial again, if there is no connection.
    var retryAt = Instant.zero
    /// The number of consecutive failed connection attempts.
    var failures = 0
    /// The reachability last reported to the owner. Nil until the first attempt has finished.
    var isReachable: Bool?
    /// True if a failure that needs an operator has been reported since the peer was last
    /// reachable.
    var hasAlertedOperator = false
    /// The rejection last reported to the owner.
    var refusal: LinkVerdict?
    var queue: LinkQueue
    /// True if the peer is in the list of peers with data to send.
    var isDirty = false
    var arrivals = LinkArrivals()

    init(_ node: NodeID, stream: UInt64) {
        self.node = node
        queue = LinkQueue(stream: stream)
    }
}

/// One connection of a loop's links.
struct LinkConnection {
    enum Phase {
        /// An outgoing connection that is not established yet.
        case opening
        /// The handshake is in progress, so the peer is not trusted yet.
        case handshake
        case open
        /// Closed by this node. Further input is ignored.
        case ending
    }

    let key: LinkKey
    /// The index of the peer that was dialed, or -1 for an accepted connection.
    let peer: Int32
    var phase: Phase
    /// The remote loop and its node epoch. For an accepted connection, this is the loop that opened
    /// it.
    var sender = WorkerAddress(node: NodeID(0), worker: WorkerIndex(0))
    var incarnation = LivenessEpoch(0)
    /// For an accepted connection, the stream ID from its `begin` frame, or 0 before that frame.
    var stream: UInt64 = 0
    /// The handshake deadline.
    var deadline = Instant.distantFuture
    var openedAt = Instant.zero
    var lastReceivedAt = Instant.zero
    var lastSentAt = Instant.zero
    /// The backlogged local loop for which reading is paused, if any.
    var waitsFor: WorkerIndex?
    var hasReportedMisaddressing = false
    /// Whether the connection continues on the cluster loop.
    var isMoving = false

    var isOutgoing: Bool { peer >= 0 }
}
