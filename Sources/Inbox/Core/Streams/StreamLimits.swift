/// The limits of streams. Those of segments are part of the storage format.
package enum StreamLimits {
    /// A segment is sealed at these sizes, or at this fraction of the partition's age or bytes.
    static let segmentMessages = 16_384
    static let segmentBytes: UInt64 = 8 << 20
    static let segmentDivisor: UInt64 = 16
    /// The rows of a sealed segment's index.
    static let slots = 32
    /// What a message takes besides its record: its time, the end of its key and its index entry.
    static let rowBytes = 24
    /// Trimmed rows are deleted in steps, so that one log entry cannot stall its range.
    static let deletedRowsPerStep: UInt64 = 1_024
    /// How long a deleted partition refuses a late command that would create it again.
    static let tombstoneMilliseconds: UInt64 = 86_400_000
    /// The most that one read examines. It always returns at least one message that it has found.
    package static let pageMessages = 1_024
    package static let pageBytes = 256 << 10
    /// The workers that may wait for the next message of a partition.
    static let tailsMax = 4_096
    /// The replays of one session, and the largest number in `last=`.
    package static let replaysMax = 16
    package static let lastMax = 10_000
    /// A queue that holds this much is fed no more.
    package static let fedMessages: UInt32 = 4_096
    package static let fedBytes: UInt64 = 2 << 20
}
