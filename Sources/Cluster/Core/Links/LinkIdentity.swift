import Base

/// Who speaks on a loop's links: fixed for the life of the process.
package struct LinkIdentity: Equatable, Sendable {
    /// The loop's own place; a cluster loop is `WorkerIndex.consensus`.
    package var address: WorkerAddress
    /// This life of the node: higher than that of every life before.
    package var incarnation: LivenessEpoch
    package var cluster: ClusterID

    package init(address: WorkerAddress, incarnation: LivenessEpoch, cluster: ClusterID) {
        self.address = address
        self.incarnation = incarnation
        self.cluster = cluster
    }
}

/// Times and limits of a loop's links.
package struct LinkOptions: Sendable {
    /// Where other nodes reach this one; nil if they need not.
    package var address: ListenAddress?
    /// The nodes have yet to found their cluster.
    package var isBootstrapping = false
    /// Bytes of one frame of mail with its head: a peer may have so much memory from us for what is
    /// under way. The largest MQTT packet, 256 MiB, fits, also in an entry of a log.
    package var blockBytesMax = 264 * 1024 * 1024
    /// A longer block is cut between its frames, so that others can follow and nobody has to gather
    /// all of it.
    package var partBytes = 256 * 1024
    /// Unconfirmed bytes kept for one peer: beyond it `send` refuses. While half of it is free, a
    /// block of any length is taken, or a very long one would be refused for ever.
    package var unconfirmedMax = 32 * 1024 * 1024
    /// The same for all peers of a loop together; beyond it each may still have its share, so that
    /// dead nodes do not cut off the living.
    package var unconfirmedTotalMax = 256 * 1024 * 1024
    package var unconfirmedShare = 1024 * 1024
    /// What arrived is confirmed after so many bytes of one sender, or after this time.
    package var confirmBytes = 1024 * 1024
    package var confirmTime = Duration.milliseconds(10)
    /// Mail that another loop of this node has not taken: beyond it we stop reading for it.
    package var mailBacklogMax = 8 * 1024 * 1024
    /// Connecting, and the TLS handshake.
    package var connectTime = Duration.seconds(5)
    /// From there to the end of the greeting.
    package var handshakeTime = Duration.seconds(5)
    /// Each side says something at least this often.
    package var beatTime = Duration.seconds(1)
    /// A link on which nothing is heard for so long is closed and opened again.
    package var silenceMax = Duration.seconds(5)
    /// The pause before a link is opened again: doubled from the first to the last with every
    /// failure, and cut by chance to between half and all of it.
    package var retryMin = Duration.milliseconds(20)
    package var retryMax = Duration.seconds(2)
    /// The longest such pause while the peer says that it does not know us yet.
    package var unknownRetryMax = Duration.milliseconds(200)
    /// A node that sends before this loop was told of it must be set within this time.
    package var unsetTime = Duration.seconds(10)
    /// Nodes that a loop knows.
    package var peersMax = 4096
    /// Connections to a loop that have not greeted yet, and those that have.
    package var pendingHandshakesMax = 256
    package var incomingMax = 8192
    /// Loops of one node.
    package var loopsMax = 1024

    package init() {}

    /// Relations that the code relies on.
    func check() {
        // Offsets into output are of 32 bits.
        invariant(blockBytesMax < 1 << 30, "blockBytesMax \(blockBytesMax) must be below 1 GiB")
        // Else a sound link is taken for a silent one.
        invariant(
            beatTime * 2 <= silenceMax,
            "heartbeat \(beatTime) exceeds half the timeout \(silenceMax)")
    }
}

/// Whether a block must arrive.
package enum LinkDelivery: Sendable {
    /// Arrives once and in order, or its peer is reported as ended.
    case lasting
    /// Sent once if the link is up and takes it, else dropped: heartbeats, messages that are
    /// repeated by who sends them. May overtake lasting blocks.
    case passing
}

/// What became of a block that was to be sent. A lasting one that was not `taken` is still the
/// caller's.
package enum LinkResult: Equatable, Sendable {
    case taken
    /// As many bytes are unconfirmed as may be. To be tried again at the end of a later turn: what
    /// makes room, a confirmation or the peer's end, begins one.
    case full
    /// Nobody told this loop of such a node, or it was removed.
    case unknownPeer
    /// One of its frames has more than `LinkOptions.blockBytesMax`.
    case tooLarge
    /// A passing block found no open link, or a full one.
    case dropped
}
