/// The limits of the entry log.
package enum LogLimits {
    /// A segment accepts no further group beyond this size. A larger group gets its own segment.
    package static let segmentBytesMax = 64 << 20
    /// A segment is shorter while the disk has little room, but never shorter than this.
    package static let segmentBytesMin = 1 << 20
    /// A new segment takes at most this fraction of the free space. The rest is for the checkpoint
    /// that makes the previous one unnecessary.
    package static let segmentSpaceDivisor = 4
    /// The most batch bytes in one write. Further batches wait for the next write.
    package static let groupBytesMax = 8 << 20
    /// The most batches in one write, chosen to fit one vectored write.
    package static let groupBatchesMax = 1_000
    /// The bytes of a larger group in one write that bypasses the page cache.
    package static let bulkBytes = 2 << 20
    /// The largest group that is written and synced in one step.
    package static let directBytesMax = 256 << 10
    /// The largest group that is written over zeros, and that the cluster loop writes itself.
    package static let smallGroupBytesMax = 16 << 10
    /// The zeros that are written ahead when a small group reaches the end of the file.
    package static let zeroStepBytes = 256 << 10
    /// No further batch is accepted once this many bytes wait for the writer. The new batch's own
    /// size is not considered, so small batches cannot starve a large one. Together with the group
    /// being written, this bounds the log's memory, except during recovery.
    package static let waitingBytesMax = 64 << 20
    /// A batch whose buffer has grown beyond this size frees the buffer when it is reused.
    package static let keptBytesMax = 1 << 20
}
