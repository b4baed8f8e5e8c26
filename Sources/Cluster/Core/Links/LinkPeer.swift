import Base

/// What a loop knows of another node: the way to it, what it has not confirmed, and what its loops
/// have sent here.
struct LinkPeer: ~Copyable {
    let node: NodeID
    /// The owner has named it; else it came to us first, and is forgotten at `unsetDeadline`.
    var isSet = false
    var unsetDeadline = Instant.distantFuture
    /// The latest life that we have met.
    var incarnation: LivenessEpoch?
    /// Our connection to it, or -1.
    var connection: Int32 = -1
    /// Where it said that it listens when it last welcomed us.
    var address: ListenAddress?
    /// When a new one is opened, while there is none.
    var retryAt = Instant.zero
    /// Attempts in a row that came to nothing.
    var failures = 0
    /// What the owner was told; nil before the first attempt has ended.
    var isReachable: Bool?
    /// A failure that suggests a wrong key has been reported since it was last reachable.
    var hasReportedWrongKey = false
    /// The verdict that the owner was told last.
    var refusal: LinkVerdict?
    var queue: LinkQueue
    /// On the list of queues with something to send.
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
        /// Ours, not connected yet.
        case opening
        /// Nothing is believed yet.
        case handshake
        case open
        /// Closed by us: nothing of it counts any more.
        case ending
    }

    let key: LinkKey
    /// The peer to which we opened it; -1 if it was accepted.
    let peer: Int32
    var phase: Phase
    /// Who speaks, and in which life. Of an accepted one the loop that opened it.
    var sender = WorkerAddress(node: NodeID(0), worker: WorkerIndex(0))
    var incarnation = LivenessEpoch(0)
    /// Of accepted ones: what `begin` said; 0 before it.
    var stream: UInt64 = 0
    /// When the greeting must be over.
    var deadline = Instant.distantFuture
    var openedAt = Instant.zero
    var heardAt = Instant.zero
    var saidAt = Instant.zero
    /// Another loop of this node takes no more for now.
    var waitsFor: WorkerIndex?
    var isMisaddressingTold = false

    var isOutgoing: Bool { peer >= 0 }
}
