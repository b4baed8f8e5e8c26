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
    }

    private let cells = AtomicCells(count: Cell.allCases.count)

    var isFull: Bool { cells.acquire(Cell.isFull.rawValue) != 0 }
    var freeBytes: UInt64 { cells.load(Cell.freeBytes.rawValue) }
    var reserveBytes: UInt64 { cells.load(Cell.reserveBytes.rawValue) }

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
        cells.publish(Cell.freeBytes.rawValue, free)
        if free < reserveBytes { cells.publish(Cell.isFull.rawValue, 1) }
    }
}
