import Base

/// The free space of a node's data disk. Any thread may read it.
///
/// A worker measures it once a second. A fast disk takes the whole reserve in that time, so the
/// cluster loop also measures it as the log grows. Invariant: only the worker ends `isFull`.
package final class DiskGauge: Sendable {
    private enum Cell: Int, CaseIterable {
        case isFull, freeBytes, reserveBytes
        /// The bytes that the log had written at the cluster loop's last measurement.
        case loggedBytes
        /// 1 if the log's newest segment has left less than `FullDiskLimits.lastBytes`.
        case isOnLastSegment
        /// The free space that the checkpoints of the current round have claimed.
        case claimedBytes
        /// The bytes that the state store has yet to compact.
        case uncompactedBytes
        /// The bytes that the log had written when the current second began.
        case loggedBeforeSecond
    }

    private let cells = AtomicCells(count: Cell.allCases.count)

    var isFull: Bool { cells.acquire(Cell.isFull.rawValue) != 0 }
    var freeBytes: UInt64 { cells.load(Cell.freeBytes.rawValue) }
    var reserveBytes: UInt64 { cells.load(Cell.reserveBytes.rawValue) }

    /// Whether further commands could fill the disk, so that the node would stop.
    var isExhausted: Bool {
        cells.load(Cell.isOnLastSegment.rawValue) != 0 && isFull
            && freeBytes < FullDiskLimits.lastBytes
    }

    /// Whether the log must wait for the next second, so that compaction keeps up on a full disk.
    /// A deletion takes space until it is compacted, and so does the compaction itself.
    func isAheadOfCompaction(loggedBytes: UInt64, adding bytes: Int) -> Bool {
        let allowance = FullDiskLimits.logBytesPerSecond(freeBytes: freeBytes, batchBytes: bytes)
        return isFull && cells.load(Cell.uncompactedBytes.rawValue) > allowance
            && loggedBytes > cells.load(Cell.loggedBeforeSecond.rawValue) + allowance
    }

    package func beginSecond(loggedBytes: UInt64) {
        cells.publish(Cell.loggedBeforeSecond.rawValue, loggedBytes)
    }

    package func record(uncompactedBytes: UInt64) {
        cells.publish(Cell.uncompactedBytes.rawValue, uncompactedBytes)
    }

    /// Records the worker's measurement.
    package func record(freeBytes: UInt64, reserveBytes: Int, isFull: Bool) {
        cells.publish(Cell.freeBytes.rawValue, freeBytes)
        cells.publish(Cell.reserveBytes.rawValue, UInt64(reserveBytes))
        cells.publish(Cell.isFull.rawValue, isFull ? 1 : 0)
    }

    /// Measures again if the log has grown enough. Only the cluster loop calls this.
    func follow(loggedBytes: UInt64, in directory: DataDirectory) {
        let due = cells.load(Cell.loggedBytes.rawValue) + FullDiskLimits.measurementBytes
        guard loggedBytes >= due, let free = (try? directory.space())?.available else { return }
        cells.publish(Cell.loggedBytes.rawValue, loggedBytes)
        record(free)
    }

    /// Records the free space that a new segment of the log has left.
    package func recordSegment(freeBytes: UInt64) {
        record(freeBytes)
        cells.publish(Cell.isOnLastSegment.rawValue, freeBytes < FullDiskLimits.lastBytes ? 1 : 0)
    }

    private func record(_ free: UInt64) {
        cells.publish(Cell.freeBytes.rawValue, free)
        if free < reserveBytes { cells.publish(Cell.isFull.rawValue, 1) }
    }

    /// Call it before several workers are asked for a checkpoint at once.
    func forgetClaims() { cells.publish(Cell.claimedBytes.rawValue, 0) }

    /// Returns false if a checkpoint of this size, beside those of the other workers, would leave
    /// no room for the log.
    func claim(_ bytes: UInt64) -> Bool {
        let claimed = cells.add(Cell.claimedBytes.rawValue, bytes) + bytes
        if claimed + UInt64(LogLimits.segmentBytesMin) <= freeBytes { return true }
        cells.subtract(Cell.claimedBytes.rawValue, bytes)
        return false
    }
}
