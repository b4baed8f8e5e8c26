import Base
import EventLoops

/// The free space of a node's data disk. Any thread may read it.
///
/// A thread of its own measures, because a hung network disk blocks the caller. It also keeps up
/// the `Ballast`. Invariant: only the first worker decides `isFull`.
package final class DiskGauge: Sendable {
    private enum Cell: Int, CaseIterable {
        case isFull, freeBytes, totalBytes, reserveBytes, ballastBytes
        /// The checkpoints that have begun, and are not written yet.
        case claimedBytes
        /// The bytes that the log had written when `hasLogGrown` last held.
        case loggedBytes
        /// 1 if the log's newest segment has left less than `FullDiskLimits.lastBytes`.
        case isOnLastSegment
        case isStoreFailing
    }

    private let directory: DataDirectory
    private let cells = AtomicCells(count: Cell.allCases.count)
    private let thread = BlockingPool(threadCount: 1, queueLimit: 1)

    /// Measures on the calling thread.
    init(_ directory: DataDirectory) {
        self.directory = directory
        update()
    }

    var ballast: Ballast { directory.ballast }
    var quota: DiskQuota { directory.quota }
    var isFull: Bool { self[.isFull] != 0 }
    /// Whether the state store cannot write: see `StoreWatch`.
    var isStoreFailing: Bool { self[.isStoreFailing] != 0 }
    /// A failing store has no use for free space. The node stores nothing new, and gives up its
    /// leaders, as on a full disk.
    var freeBytes: UInt64 { isStoreFailing ? 0 : self[.freeBytes] }
    var reserveBytes: UInt64 { self[.reserveBytes] }

    /// Nil if the disk cannot be measured.
    package var space: Directory.Space? {
        let total = self[.totalBytes]
        return total == .max ? nil : Directory.Space(available: freeBytes, total: total)
    }

    /// Whether further commands could fill the disk, so that the node would stop.
    var isExhausted: Bool {
        self[.isOnLastSegment] != 0 && isFull && freeBytes < FullDiskLimits.lastBytes
    }

    /// Records what the worker has concluded from `space`.
    package func record(isFull: Bool, reserveBytes: Int) {
        self[.reserveBytes] = UInt64(reserveBytes)
        self[.isFull] = isFull ? 1 : 0
    }

    func record(isStoreFailing: Bool) { self[.isStoreFailing] = isStoreFailing ? 1 : 0 }

    /// Records the free space that a new segment of the log has left.
    func recordSegment(freeBytes: UInt64) {
        self[.freeBytes] = freeBytes
        self[.isOnLastSegment] = freeBytes < FullDiskLimits.lastBytes ? 1 : 0
    }

    /// Counts a checkpoint until `endClaim`. Returns false if it would leave no room for the log.
    func claim(_ bytes: Int) -> Bool {
        let claimed = cells.add(Cell.claimedBytes.rawValue, UInt64(bytes)) + UInt64(bytes)
        let needed = claimed + UInt64(LogLimits.segmentBytesMin)
        if needed <= freeBytes || needed - freeBytes <= self[.ballastBytes] { return true }
        cells.subtract(Cell.claimedBytes.rawValue, UInt64(bytes))
        return false
    }

    /// Measures on the calling thread.
    func endClaim(_ bytes: Int) {
        update()
        cells.subtract(Cell.claimedBytes.rawValue, UInt64(bytes))
    }

    /// Starts a measurement, unless one is waiting. Wakes `worker` if the result is below the
    /// reserve, and `isFull` does not hold yet.
    func measure(growsBallast: Bool, waking worker: LoopHandle?) {
        _ = thread.submit { [self] in
            update()
            if freeBytes < reserveBytes, !isFull { _ = worker?.post([]) }
            guard growsBallast, let space else { return }
            ballast.grow(freeBytes: space.available, reserveBytes: reserveBytes)
        }
    }

    /// Holds once for each `FullDiskLimits.measurementBytes`. Only the cluster loop calls this.
    func hasLogGrown(to bytes: UInt64) -> Bool {
        guard bytes >= self[.loggedBytes] + FullDiskLimits.measurementBytes else { return false }
        self[.loggedBytes] = bytes
        return true
    }

    func stop() { thread.stop() }

    private func update() {
        let space = try? directory.space()
        self[.freeBytes] = space?.available ?? .max
        self[.totalBytes] = space?.total ?? .max
        self[.ballastBytes] = ballast.bytes
    }

    private subscript(cell: Cell) -> UInt64 {
        get { cells.acquire(cell.rawValue) }
        set { cells.publish(cell.rawValue, newValue) }
    }
}
