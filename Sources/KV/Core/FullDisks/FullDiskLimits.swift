import Base

/// The limits on the log, checkpoints and replication of a node that is below its disk reserve.
package enum FullDiskLimits {
    /// The entries that each leading node still sends to it. Deletions are small, so they usually
    /// arrive this way, and a short shortage under a light load needs no catching up.
    package static let allowanceBytes: UInt64 = 8 << 20
    /// The free space that catching up leaves, even if a quorum waits for it: one checkpoint and
    /// one segment, which the node needs to keep running and to start.
    package static let floorBytes = UInt64(RangeLimits.layerBytesMax + LogLimits.segmentBytesMax)
    /// A fast disk takes the whole reserve within a second, so the free space is also measured
    /// whenever the log has grown by this much.
    static let measurementBytes: UInt64 = 4 << 20
    /// Election timeouts for which a replica ignores appends after a backlog did not fit.
    static let refusalTimeouts = 5
    /// Election timeouts between two rounds of snapshot offers. Each offer costs a checkpoint.
    static let offerRoundTimeouts = 10
    /// Each this many bytes of an offer delay the next one by an election timeout.
    static let offerBytesPerTimeout: UInt64 = 8 << 20
    /// A start, or a new segment of the log, takes the `Ballast` if less than this is free.
    static let freeBytesMin: UInt64 = 8 << 20
    /// Ordinary compactions, two at a time, fit into this much free space.
    static let ampleBytes: UInt64 = 2 << 30
    /// How often a start that has found no room tries again.
    package static let startRetryDelay = Duration.seconds(3)
    /// How often a checkpoint that has failed, or has found no room, tries again.
    static let checkpointRetryDelay = Duration.milliseconds(300)

    /// With less free space than this, a node that needs a new log segment takes no command.
    package static let lastBytes = UInt64(LogLimits.segmentBytesMin * LogLimits.segmentSpaceDivisor)

}
