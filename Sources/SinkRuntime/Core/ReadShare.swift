/// One partition's share of the memory in which a node's sinks read ahead. A partition keeps what
/// it has read while its destination is down, so the shares must leave the node room to serve.
package struct ReadShare {
    /// All partitions together get this fraction of `limits.memory`.
    private static let memoryDivisor = 16
    /// Credit cannot be taken back, so the first partition that starts leaves room for another.
    private static let partitionsMin = 2
    /// Whatever the share, one batch is read while another is sent.
    private static let assuredBatches = 2
    private static let assuredBytes = 4 << 20
    /// `SinkLimits.creditBatches` of the largest batch that a definition can ask for. A partition
    /// may read that many ahead even if its batches have few bytes, as far as its share allows.
    private static let usualMessagesMax = 40_000

    private let bytes: Int

    /// A `memoryLimit` of 0 is not known.
    package init(memoryLimit: Int, partitions: Int) {
        let total = memoryLimit > 0 ? memoryLimit / Self.memoryDivisor : .max
        bytes = min(
            total / max(partitions, Self.partitionsMin),
            SinkLimits.nodeCreditBytes / max(partitions, 1))
    }

    /// The size of a batch for a library that keeps a copy of it. `limit` is the definition's.
    package func copiedBatchBytes(limit: Int) -> Int {
        min(limit, max(bytes / SinkLimits.creditBatches, Self.assuredBytes / Self.assuredBatches))
    }

    /// The messages of a batch, and those that the partition reads ahead. A small message takes
    /// more memory than its bytes. `limit` is the definition's.
    package func messages(limit: Int, batchBytes: Int) -> (batch: Int, window: Int) {
        let wanted = max(limit * SinkLimits.creditBatches, SinkLimits.creditMessagesMin)
        let fitting = window(batchBytes: batchBytes) / SinkLimits.bytesPerMessage
        let affordable = max(bytes, Self.assuredBytes) / SinkLimits.bytesPerMessage
        let window = min(wanted, max(fitting, min(affordable, Self.usualMessagesMax)))
        return (min(limit, window / Self.assuredBatches), window)
    }

    /// The bytes that the partition reads ahead.
    package func window(batchBytes: Int) -> Int {
        let wanted = max(batchBytes * SinkLimits.creditBatches, SinkLimits.creditBytesMin)
        return min(wanted, max(bytes, batchBytes * Self.assuredBatches, Self.assuredBytes))
    }
}
