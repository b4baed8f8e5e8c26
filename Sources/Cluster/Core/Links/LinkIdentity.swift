import Base

/// The identity that a loop presents on its links. Constant for the lifetime of the process.
package struct LinkIdentity: Equatable, Sendable {
    /// The loop's own address. The cluster loop uses `WorkerIndex.consensus`.
    package var address: WorkerAddress
    /// The node epoch, which is higher than that of every earlier start of the node.
    package var incarnation: LivenessEpoch
    package var cluster: ClusterID

    package init(address: WorkerAddress, incarnation: LivenessEpoch, cluster: ClusterID) {
        self.address = address
        self.incarnation = incarnation
        self.cluster = cluster
    }
}

/// The timeouts and limits of a loop's links.
package struct LinkOptions: Sendable {
    /// The address at which other nodes reach this one, or nil if they need not connect to it.
    package var address: ListenAddress?
    /// A peer is refused unless it works with one of these versions.
    package var versions = VersionRange.supported
    /// Set on a front node.
    package var front: FrontRequest?
    /// True while the nodes are still bootstrapping their cluster.
    package var isBootstrapping = false
    /// The maximum size of one mail frame including its header. A peer can make this node buffer
    /// that much for a partly received frame. The largest MQTT packet, 256 MiB, fits even when
    /// wrapped in a log entry.
    package var blockBytesMax = 264 * 1024 * 1024
    /// A longer block is split at frame boundaries, so that other blocks can be interleaved and the
    /// receiver need not buffer all of it.
    package var partBytes = 256 * 1024
    /// The limit on unacknowledged bytes for one peer. Beyond it, `send` rejects blocks. While at
    /// least half of it is free, a block of any size is accepted; otherwise a very large block
    /// could never be sent.
    package var unconfirmedMax = 32 * 1024 * 1024
    /// The limit on unacknowledged bytes for all peers of a loop together. Beyond it, each peer may
    /// still use `unconfirmedShare`, so that dead nodes cannot starve live ones.
    package var unconfirmedTotalMax = 256 * 1024 * 1024
    package var unconfirmedShare = 1024 * 1024
    /// Received blocks are acknowledged after `confirmBytes` bytes or after `confirmTime`,
    /// whichever comes first. Senders pause their publishers at a few MiB of unacknowledged bytes,
    /// which may be spread over all loops of this node.
    package var confirmBytes = 128 * 1024
    package var confirmTime = Duration.milliseconds(10)
    /// Fewer bytes than this hold up no sender, so their acknowledgement waits for up to
    /// `lazyConfirmTime`. Each acknowledgement wakes a loop on both nodes.
    package var lazyConfirmBytes = 16 * 1024
    var lazyConfirmTime: Duration { confirmTime * 100 }
    /// The limit on mail queued for another loop of this node. Beyond it, connections with blocks
    /// for that loop stop reading (backpressure).
    package var mailBacklogMax = 8 * 1024 * 1024
    /// The timeout for connecting, including the TLS handshake.
    package var connectTime = Duration.seconds(5)
    /// The timeout for the link handshake that follows.
    package var handshakeTime = Duration.seconds(5)
    /// The heartbeat interval: each side sends something at least this often.
    package var heartbeatInterval = Duration.seconds(2)
    /// A link that receives nothing for this long is closed and reopened.
    package var silenceMax = Duration.seconds(5)
    /// The reconnect backoff. It doubles with every failure from `retryMin` up to `retryMax`, and
    /// is jittered to between half and all of that value.
    package var retryMin = Duration.milliseconds(20)
    package var retryMax = Duration.seconds(1)
    /// The maximum backoff while the peer rejects this node as unknown.
    package var unknownRetryMax = Duration.milliseconds(200)
    /// If a node sends blocks before `setPeer` has been called for it on this loop, that call must
    /// follow within this time.
    package var provisionalPeerTime = Duration.seconds(10)
    /// The maximum number of peers of a loop.
    package var peersMax = 4096
    /// The maximum number of a loop's connections that are still in the handshake
    /// (`pendingHandshakesMax`), and of all its connections (`incomingMax`).
    package var pendingHandshakesMax = 256
    package var incomingMax = 8192
    /// The maximum number of loops per node.
    package var loopsMax = 1024

    package init() {}

    /// Checks the relations between options that the code relies on.
    func check() {
        // Output buffer offsets are 32 bits wide.
        invariant(blockBytesMax < 1 << 30, "blockBytesMax \(blockBytesMax) must be below 1 GiB")
        // Otherwise a healthy link could time out between two heartbeats.
        invariant(
            heartbeatInterval * 2 <= silenceMax,
            "heartbeat \(heartbeatInterval) exceeds half the timeout \(silenceMax)")
    }
}

/// The delivery guarantee of a block.
package enum LinkDelivery: Sendable {
    /// Reliable: the block arrives exactly once and in order, unless the peer is reported as
    /// `ended`.
    case reliable
    /// Best effort: the block is sent once if the link is up and has room, and is dropped
    /// otherwise. Used for heartbeats and for messages that their sender retries. It may overtake
    /// reliable blocks.
    case bestEffort
}

/// The result of sending a block. If a reliable block was not `taken`, the caller remains
/// responsible for it.
package enum LinkResult: Equatable, Sendable {
    case taken
    /// The limit of unacknowledged bytes is reached. Retry at the end of a later turn. Each event
    /// that frees room, an acknowledgement or the end of the peer, starts a turn.
    case full
    /// The node was never added to this loop, or it was removed.
    case unknownPeer
    /// One of the block's frames is larger than `LinkOptions.blockBytesMax`.
    case tooLarge
    /// A best-effort block was dropped because the link is not open or is full.
    case dropped
}
