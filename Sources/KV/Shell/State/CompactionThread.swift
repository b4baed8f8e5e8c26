import Base

/// Carries out `CompactionRequest`s, one at a time, beside checkpoints and reads.
///
/// At most `requestsMax` wait. A request that is dropped is made up for at the next start.
final class CompactionThread: @unchecked Sendable {
    // Safe to share: only the thread uses `postponed`.
    private static let requestsMax = 4_096
    /// The most bytes of other ranges that a compaction is expected to rewrite, because they share
    /// files with the requested rows.
    private static let overlapBytesMax: UInt64 = 2 << 30

    private let state: RocksStateStore
    private let directory: DataDirectory
    private let thread = BlockingPool(threadCount: 1, queueLimit: requestsMax)
    /// The requests for which the disk had no room, and their number for other threads.
    private var postponed: [CompactionRequest] = []
    private let postponedCount = AtomicCells(count: 1)

    init(_ state: RocksStateStore, _ directory: DataDirectory) {
        self.state = state
        self.directory = directory
    }

    func submit(_ request: CompactionRequest) { _ = thread.submit { self.perform(request) } }

    func retryPostponed() {
        guard postponedCount.load(0) > 0 else { return }
        postponedCount.publish(0, 0)
        _ = thread.submit {
            for request in exchange(&self.postponed, with: []) { self.perform(request) }
        }
    }

    /// Aborts a running compaction. The store accepts no checkpoint afterwards.
    func stop() {
        state.cancelCompactions()
        thread.stop()
    }

    private func perform(_ request: CompactionRequest) {
        let size = UInt64(state.approximateSize(of: request.bounds))
        guard size >= request.diskBytesMin else { return }
        // A compaction that fills the disk would make the next checkpoint fail.
        let others = max(state.metrics.fileBytes, size) - size
        let needed = min(request.liveBytes, size) + min(others, Self.overlapBytesMax)
        let free = (try? directory.space())?.available ?? .max
        if free > needed + UInt64(LogLimits.segmentBytesMax) {
            state.compact(request.bounds)
        } else if postponed.count < Self.requestsMax {
            postponed.removeAll { $0.bounds == request.bounds }
            postponed.append(request)
            postponedCount.publish(0, UInt64(postponed.count))
        }
    }
}
