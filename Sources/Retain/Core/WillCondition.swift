import Base

/// Keeps a will from replacing or clearing a retained message that is newer than its connection.
/// Another will never counts as newer. The times are those of message records.
///
/// ```
///   publisher hash u64 | ended at u64 | dispatched at u64
/// ```
package struct WillCondition: Equatable, Sendable {
    let publisherHash: UInt64
    /// When the will's connection ended.
    package let endedAt: WallTime
    /// When a worker began to publish this copy of the will.
    let dispatchedAt: WallTime

    package init(publisherHash: UInt64, endedAt: WallTime, dispatchedAt: WallTime) {
        self.publisherHash = publisherHash
        self.endedAt = endedAt
        self.dispatchedAt = dispatchedAt
    }

    /// The condition of a connection's publish to the topic of its own will. If an outage holds the
    /// publish up, it would replace the status of the device's next client ID, and the will would
    /// follow it.
    package init(statusOf publisherHash: UInt64, at time: WallTime) {
        self.init(
            publisherHash: publisherHash,
            endedAt: time.advanced(bySeconds: RetainLimits.statusMarginSeconds), dispatchedAt: time)
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        publisherHash = try reader.readUInt64(bytes)
        endedAt = WallTime(milliseconds: try reader.readUInt64(bytes))
        dispatchedAt = WallTime(milliseconds: try reader.readUInt64(bytes))
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: publisherHash)
        writer.append(bigEndian: endedAt.milliseconds)
        writer.append(bigEndian: dispatchedAt.milliseconds)
    }

    /// The messages of the will's own client ID are ordered without clocks: the next connection
    /// waits for the will, and `OutboxMarks` detects a second copy. The time decides only if the
    /// mark of the first copy may have been evicted.
    func isOutdated(by stored: MessageStamp, mayBeRepeat: Bool) -> Bool {
        guard stored.isFrom(publisherHash) else { return stored.isAfter(endedAt) }
        return mayBeRepeat && stored.isAfter(dispatchedAt)
    }
}
