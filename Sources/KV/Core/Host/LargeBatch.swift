import Base

/// A batch of commands that is copied only once on its way from a `RangeClient` into the log of a
/// leader on the same node.
///
/// ```
///   room for the heads of the entry and of its item | batch
/// ```
/// The array passes through the `BufferExchange` and the `HostQueue`, and becomes the log entry.
enum LargeBatch {
    static var headBytes: Int { LogEntry.headSize + HostItem.headSize }
    /// A shorter batch should share its entry with others. In units of `BufferExchange.bytesMin`.
    fileprivate static var unitsMin: Int { 8 }
}

extension BufferExchange {
    /// Returns the ticket of a `LargeBatch`, or nil if the batch is short or there is no room.
    @inline(__always)
    func deposit(batch: UnsafeRawBufferPointer) -> UInt32? {
        guard batch.count >= LargeBatch.unitsMin * bytesMin else { return nil }
        var entry: [UInt8] = []
        entry.reserveCapacity(LargeBatch.headBytes + batch.count)
        entry.append(contentsOf: repeatElement(0, count: LargeBatch.headBytes))
        entry.append(contentsOf: batch)
        return deposit(entry)
    }
}
