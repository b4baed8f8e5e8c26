import Base

/// The limits on snapshot transfers between nodes.
package enum SnapshotLimits {
    /// Bytes of a snapshot in one message.
    package static let partBytesMax = 256 << 10
    /// The most snapshots that a node sends, and receives, concurrently. Further ones are retried
    /// later.
    package static let sendingMax = 4
    package static let receivingMax = 4
    /// No further rows are read for the workers' machines while this many bytes wait for them.
    static let loadingBytesMax: UInt64 = 4 << 20
    /// The free disk space below which a node accepts no large snapshot of a new replica. Its log,
    /// its checkpoints and its next start need that space.
    package static let freeBytesMin: UInt64 = 256 << 20
    /// The rate limit over all snapshots that a node sends, which leaves disk and link capacity for
    /// other work.
    package static let bytesPerSecond = 64 << 20
    /// Election timeouts until a part is requested again, and until a silent transfer is abandoned.
    package static let retryTimeouts = 1
    package static let silenceTimeouts = 8
    /// The most uninitialized replicas that a node tracks until they are opened.
    package static let uninitializedReplicasMax = 1_024
}
