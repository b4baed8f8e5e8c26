import Base

/// The limits on the log, checkpoints and replication of a node that is below its disk reserve.
package enum FullDiskLimits {
    /// The entries that each leading node still sends to it. Deletions are small, so they usually
    /// arrive this way, and a short shortage under a light load needs no catching up.
    package static let allowanceBytes: UInt64 = 8 << 20
    /// The free space that catching up leaves, even if a quorum waits for it: one checkpoint and
    /// one segment, which the node needs to keep running and to start.
    package static let floorBytes = UInt64(RangeLimits.layerBytesMax + LogLimits.segmentBytesMax)
    /// The free space is measured again whenever the log has grown by this much.
    static let measurementBytes: UInt64 = 4 << 20
    /// Election timeouts for which a replica ignores appends after a backlog did not fit.
    static let refusalTimeouts = 5
    /// Election timeouts between two rounds of snapshot offers. Each offer costs a checkpoint.
    static let offerRoundTimeouts = 10
    /// Each this many bytes of an offer delay the next one by an election timeout.
    static let offerBytesPerTimeout: UInt64 = 8 << 20
    /// A checkpoint is due when a new segment holds this fraction of the free space. By then, the
    /// entries of the previous segment are usually applied, so that it can be removed.
    static let checkpointDelayDivisor: UInt64 = 16
    /// While compaction is behind, the log may grow by this fraction of the free space in a second.
    private static let logRateDivisor: UInt64 = 32
    /// Small batches go on for longer, so that one client's bulk work delays no login.
    private static let smallBatchRateDivisor: UInt64 = 8
    private static let smallBatchBytesMax = 16 << 10
    /// How often a checkpoint that found no space is written again, and after what time.
    static let checkpointRetriesMax = 10
    static let checkpointRetryDelay = Duration.milliseconds(300)
    /// What a checkpoint leaves for the log, and for the files of the state store.
    private static let checkpointMarginBytes = 4 << 20

    /// With less free space than this, a node that needs a new log segment takes no command.
    package static let lastBytes = UInt64(LogLimits.segmentBytesMin * LogLimits.segmentSpaceDivisor)

    /// How much the log may have grown in this second for a batch to pass.
    static func logBytesPerSecond(freeBytes: UInt64, batchBytes: Int) -> UInt64 {
        freeBytes / (batchBytes > smallBatchBytesMax ? logRateDivisor : smallBatchRateDivisor)
    }

    /// The free space that a worker needs to write this many bytes of changes.
    static func checkpointBytes(changes: Int) -> UInt64 {
        UInt64(min(2 * changes + checkpointMarginBytes, RangeLimits.layerBytesMax))
    }
}
