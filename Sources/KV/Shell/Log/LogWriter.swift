import Base

/// The thread that writes the entry log: everything that has queued up goes out with one write and
/// one sync, whichever ranges and loops it came from.
///
/// ```
/// loop 1  submit ->  |batch|batch|batch|  -> append, sync ->  onComplete(batch) for each, in order
///  loop 2  submit ->
/// ```
/// Bounded by `LogLimits.waitingBytesMax`. Batches come back through `onComplete`, on the writer's
/// thread: it hands them on to the loop that sent them. A write or sync that failed is never tried
/// again, since the system may have forgotten what it could not write: `onFailure` ends the
/// process.
package final class LogWriter: @unchecked Sendable {
    // Safe to share: the queue and the status are guarded; the log belongs to the one thread.

    /// What is asked of the writer but not yet under way.
    private struct Queue {
        var waiting: [Waiting] = []
        var byteCount = 0
        /// The thread is at it, or has been told.
        var isDraining = false
        var isClosed = false
        var hasFailed = false
    }

    private struct Waiting {
        var batch: LogBatch
        var byteCount: Int
        var isDurable: Bool
    }

    /// How much log there is, and which ranges need a checkpoint before the oldest segment can go.
    package struct Status: Equatable, Sendable {
        package var segmentCount = 0
        package var byteCount = 0
        /// Empty if there is only one segment.
        package var pinningRanges: [RangeID] = []
    }

    private let log: EntryLog
    /// Least time between the beginnings of two syncs.
    private let syncInterval: Duration
    private var nextSync = Instant.zero
    private let now: @Sendable () -> Instant
    private let onComplete: @Sendable (LogBatch) -> Void
    private let onFailure: @Sendable (StoreError) -> Void
    private let queue = Guarded<Queue>(Queue())
    private let sharedStatus = Guarded<Status>(Status())
    private let thread = BlockingPool(threadCount: 1, queueLimit: 2)
    package let metrics = LogMetrics()

    /// The log is the writer's from now on. `now` reads a clock that never steps. With a
    /// `syncInterval` what comes behind a sync waits until it began so long ago, and shares the
    /// next one. `onFailure` does not return, but in tests.
    package init(
        _ log: EntryLog, syncInterval: Duration = .zero, now: @escaping @Sendable () -> Instant,
        onFailure: @escaping @Sendable (StoreError) -> Void = LogWriter.endProcess,
        onComplete: @escaping @Sendable (LogBatch) -> Void
    ) {
        self.log = log
        self.syncInterval = syncInterval
        self.now = now
        self.onFailure = onFailure
        self.onComplete = onComplete
        updateStatus()
    }

    /// What was promised to be stored may not be: nothing more must be acknowledged.
    @Sendable
    package static func endProcess(_ error: StoreError) {
        Base.endProcess(because: "the log cannot be written: \(error)")
    }

    package var status: Status { sharedStatus.withLock { $0 } }

    /// Hands a batch over. False if too much waits already (try again when a batch comes back), or
    /// the writer has ended: the batch is still the caller's.
    package func submit(_ batch: LogBatch) -> Bool {
        let size = batch.finish()
        let waiting = Waiting(batch: batch, byteCount: size, isDurable: batch.isDurable)
        var isIdle = false
        let isTaken = queue.withLock { queue in
            guard !queue.isClosed, queue.byteCount < LogLimits.waitingBytesMax else { return false }
            queue.waiting.append(waiting)
            queue.byteCount += size
            isIdle = !queue.isDraining
            queue.isDraining = true
            return true
        }
        if isIdle { _ = thread.submit { self.drain() } }
        return isTaken
    }

    /// Writes what waits and ends. The log is closed afterwards. Not from `onComplete`.
    package func stop() {
        queue.withLock { $0.isClosed = true }
        thread.stop()
        // The thread is gone: what it was told and had not begun is done here.
        guard drain() else { return }
        do throws(StoreError) { try log.close() } catch { onFailure(error) }
    }

    // MARK: The writer's thread

    /// False if the log has failed.
    @discardableResult
    private func drain() -> Bool {
        while true {
            if syncInterval > .zero { BlockingPool.pause(nextSync - now()) }
            guard let group = nextGroup() else { break }
            do throws(StoreError) {
                try write(group)
            } catch {
                queue.withLock { queue in
                    queue = Queue()
                    queue.isClosed = true
                    // Nobody starts the thread again.
                    queue.isDraining = true
                    queue.hasFailed = true
                }
                onFailure(error)
                return false
            }
        }
        return !queue.withLock { $0.hasFailed }
    }

    private func nextGroup() -> [Waiting]? {
        queue.withLock { queue in
            guard !queue.waiting.isEmpty else {
                queue.isDraining = false
                return nil
            }
            var count = 0
            var size = 0
            while count < min(queue.waiting.count, LogLimits.groupBatchesMax) {
                let next = queue.waiting[count].byteCount
                if count > 0, size + next > LogLimits.groupBytesMax { break }
                size += next
                count += 1
            }
            let group = Array(queue.waiting.prefix(count))
            queue.waiting.removeFirst(count)
            queue.byteCount -= size
            return group
        }
    }

    private func write(_ group: [Waiting]) throws(StoreError) {
        try log.append(group.map(\.batch))
        metrics.recordGroup(group.count, bytes: group.reduce(0) { $0 + $1.byteCount })
        complete(group, isDurable: false)
        if group.contains(where: \.isDurable) {
            if syncInterval > .zero { nextSync = now() + syncInterval }
            try log.sync()
            metrics.recordSync()
            complete(group, isDurable: true)
        }
        if log.hasCompacted {
            try log.removeCovered()
            updateStatus()
        } else if log.segmentCount != status.segmentCount {
            updateStatus()
        }
    }

    private func complete(_ group: [Waiting], isDurable: Bool) {
        // A completed batch may be in use again at once, so nothing more is asked of it.
        for waiting in group where waiting.isDurable == isDurable {
            onComplete(waiting.batch)
        }
    }

    private func updateStatus() {
        let status = Status(
            segmentCount: log.segmentCount, byteCount: log.byteCount,
            pinningRanges: log.rangesPinningOldest)
        sharedStatus.withLock { $0 = status }
    }
}

/// What the log's writer has done. Written by its thread, read by any.
package struct LogMetrics: ~Copyable, Sendable {
    private let cells = AtomicCells(count: 4)

    package var bytes: UInt64 { cells.load(0) }
    package var batches: UInt64 { cells.load(1) }
    /// Writes: each holds the batches that had queued up.
    package var groups: UInt64 { cells.load(2) }
    package var syncs: UInt64 { cells.load(3) }

    fileprivate func recordGroup(_ count: Int, bytes: Int) {
        cells.add(0, UInt64(bytes))
        cells.add(1, UInt64(count))
        cells.add(2, 1)
    }

    fileprivate func recordSync() { cells.add(3, 1) }
}
