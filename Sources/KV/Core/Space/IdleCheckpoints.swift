import Base

/// Decides when a worker whose ranges have fallen idle writes a checkpoint, so that it does not
/// keep a second copy of their rows in memory.
///
/// Owned by a `Checkpointer`. It needs no timer while no entry is applied.
package struct IdleCheckpoints {
    /// The ranges are idle if they apply at most `entriesMax` entries in this time, and the layers
    /// do not grow by a sixteenth of `bytesMin`.
    package static var idleTime: Duration { .milliseconds(500) }
    package static var entriesMax: Int { 16 }
    /// The minimum time between two such checkpoints.
    package static var interval: Duration { .seconds(30) }

    /// Smaller layers stay in memory.
    package var bytesMin = RangeLimits.layerBytesMax / 64
    package private(set) var nextReview = Instant.distantFuture
    /// The entries since the last review, and the size of the layers at that review.
    private var entries = 0
    private var lastBytes = 0
    private var nextCheckpoint = Instant.zero

    package init() {}

    @inline(__always)
    package mutating func noteEntry(at now: Instant) {
        entries &+= 1
        if nextReview == .distantFuture { nextReview = max(now + Self.idleTime, nextCheckpoint) }
    }

    /// Returns whether to write a checkpoint now.
    package mutating func review(layerBytes: Int, now: Instant) -> Bool {
        let isIdle = entries <= Self.entriesMax && layerBytes <= lastBytes + bytesMin / 16
        (entries, lastBytes, nextReview) = (0, layerBytes, .distantFuture)
        guard layerBytes > bytesMin else { return false }
        if isIdle { nextCheckpoint = now + Self.interval } else { nextReview = now + Self.idleTime }
        return isIdle
    }
}
