import Base

/// The conditions under which queues accept one message, as the publisher's node sees them.
///
/// They travel in the insert command, so that all replicas decide alike and the queues of offline
/// sessions follow changed settings. Inserts in logs of format 1 have no terms: they are applied
/// with each queue's stored limits, and never start paging.
package struct InsertTerms: Equatable, Sendable {
    package var limits: QueueLimits
    /// A queue that holds more bytes is over the node's budget for queued bytes.
    package var backlogBytesMax: UInt64
    /// The publisher waits for the outcome, so it can be slowed.
    package var isAwaited: Bool
    /// The publisher is to be held, not refused, if the queue of an offline subscriber is full.
    package var holdsWhenFull: Bool

    package init(
        limits: QueueLimits, backlogBytesMax: UInt64 = .max, isAwaited: Bool = false,
        holdsWhenFull: Bool = false
    ) {
        self.limits = limits
        self.backlogBytesMax = backlogBytesMax
        self.isAwaited = isAwaited
        self.holdsWhenFull = holdsWhenFull
    }

    /// limits 9 bytes | backlog bytes max u64 | flags u8 (1 awaited, 2 holds when full)
    func encode(into writer: inout ByteWriter) {
        limits.encode(into: &writer)
        writer.append(bigEndian: backlogBytesMax)
        writer.append((isAwaited ? 1 : 0) | (holdsWhenFull ? 2 : 0))
    }

    init(_ fields: inout FieldReader) {
        limits = QueueLimits(&fields)
        backlogBytesMax = fields.u64()
        let flags = fields.u8()
        isAwaited = flags & 1 != 0
        holdsWhenFull = flags & 2 != 0
    }
}
