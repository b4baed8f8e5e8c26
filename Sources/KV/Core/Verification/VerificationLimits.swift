import Base

/// The limits on replica verification.
package enum VerificationLimits {
    /// The rate at which a node reads rows for checksums, over all of its ranges.
    package static let bytesPerSecond = 32 << 20
    /// The rows that are read between two pauses.
    package static let slice = ScanLimits(bytesMax: 256 << 10, rowsMax: 4_096)
    /// The checksums that one worker may have in progress. Each pins a view of the state store.
    package static let checksumsMax = 16
    /// How long a leader waits for its entry to be applied. It waits as long for the other
    /// replicas, after twice the time that its own checksum took.
    static let responseTime = Duration.seconds(10)
    /// How often a diverged replica repeats its request to be removed.
    static let retirementRepeat = Duration.milliseconds(100)
    /// Nodes with damaged files take turns to discard their state, in slots of this length.
    static let rebuildSlotMilliseconds: UInt64 = 6_000
}
