/// The limits of the entry log.
package enum LogLimits {
    /// A segment accepts no further group beyond this size. A larger group gets its own segment.
    package static let segmentBytesMax = 64 << 20
    /// The most batch bytes in one write. Further batches wait for the next write.
    package static let groupBytesMax = 8 << 20
    /// The most batches in one write, chosen to fit one vectored write.
    package static let groupBatchesMax = 1_000
    /// No further batch is accepted once this many bytes wait for the writer. The new batch's own
    /// size is not considered, so small batches cannot starve a large one. Together with the group
    /// being written, this bounds the log's memory, except during recovery.
    package static let waitingBytesMax = 64 << 20
    /// A batch whose buffer has grown beyond this size frees the buffer when it is reused.
    package static let keptBytesMax = 1 << 20
}
