import Base

/// The thread that writes the entry log. It does group commit: all queued batches are written with
/// one write and one fsync, whichever ranges and loops they came from.
///
/// ```
///   loop 1  submit ->  |batch|batch|batch|  -> append, sync ->  onComplete(batch), in order
///   loop 2  submit ->
/// ```
/// Bounded by `LogLimits.waitingBytesMax`. Batches are returned through `onComplete`, which runs on
/// the writer's thread and passes each to the loop that submitted it. A failed write or fsync is
/// never retried, since the kernel may have discarded the unwritten data. `onFailure` exits the
/// process instead.
package final class LogWriter: @unchecked Sendable {
    // Safe to share: the queue and the status are guarded; the log belongs to the one thread.

    /// The batches that have been submitted but not started.
    private struct Queue {
        var waiting: [Waiting] = []
        var byteCount = 0
        /// Whether the thread is draining the queue or has been scheduled to.
        var isDraining = false
        var isClosed = false
        var hasFailed = false
    }

    private struct Waiting {
        var batch: LogBatch
        var byteCount: Int
        var isDurable: Bool
    }

    /// The size of the log, and the ranges that need a checkpoint before the oldest segment can be
    /// removed.
    package struct Status: Equatable, Sendable {
        package var segmentCount = 0
        package var byteCount = 0
        /// Empty if there is only one segment.
        package var pinningRanges: [RangeID] = []
    }

    private let log: EntryLog
    /// The minimum time between the starts of two fsyncs.
    private let syncInterval: Duration
    private var nextSync = Instant.zero
    private let now: @Sendable () -> Instant
    private let onComplete: @Sendable (LogBatch) -> Void
    private let onFailure: @Sendable (StoreError) -> Void
    private let queue = Guarded<Queue>(Queue())
    private let sharedStatus = Guarded<Status>(Status())
    private let syncTimes = Guarded(LatencyHistogram())
    private let currentSize = AtomicCells(count: 1)
    private let thread = BlockingPool(threadCount: 1, queueLimit: 2)
    package let metrics = LogMetrics()

    /// Takes ownership of the log. `now` reads a monotonic clock. With a `syncInterval`, batches
    /// that arrive after an fsync wait until that long after its start and share the next fsync.
    /// `onFailure` does not return, except in tests.
    package init(
        _ log: EntryLog, syncInterval: Duration = .zero, now: @escaping @Sendable () -> Instant,
        onFailure: @escaping @Sendable (StoreError) -> Void = LogWriter.exitProcess,
        onComplete: @escaping @Sendable (LogBatch) -> Void
    ) {
        self.log = log
        self.syncInterval = syncInterval
        self.now = now
        self.onFailure = onFailure
        self.onComplete = onComplete
        updateStatus()
    }

    /// Exits the process. Data that was reported as stored may be lost, so nothing more may be
    /// acknowledged.
    @Sendable
    package static func exitProcess(_ error: StoreError) {
        Base.exitProcess(because: "the log cannot be written: \(error)")
    }

    package var status: Status { sharedStatus.withLock { $0 } }
    /// The size of the log in bytes. `status` changes only when segments are added or removed.
    package var byteCount: UInt64 { currentSize.load(0) }
    package var syncLatency: LatencyHistogram { syncTimes.withLock { $0 } }
    /// The bytes of the batches that have been submitted but not started.
    package var waitingBytes: Int { queue.withLock { $0.byteCount } }

    /// Submits a batch. Returns false if the queue is full (retry when a batch completes) or the
    /// writer has stopped. The caller then still owns the batch.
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

    /// Writes the queued batches, stops the thread and closes the log. Must not be called from
    /// `onComplete`.
    package func stop() {
        queue.withLock { $0.isClosed = true }
        thread.stop()
        // The thread has stopped, so write here whatever it had not started.
        guard drain() else { return }
        do throws(StoreError) { try log.close() } catch { onFailure(error) }
    }

    // MARK: The writer's thread

    /// Writes groups until the queue is empty. Returns false if the log has failed.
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
                    // This prevents the thread from being scheduled again.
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
        currentSize.publish(0, UInt64(log.byteCount))
        complete(group, isDurable: false)
        if group.contains(where: \.isDurable) {
            let start = now()
            if syncInterval > .zero { nextSync = start + syncInterval }
            try log.sync()
            let length = now().nanoseconds(since: start)
            syncTimes.withLock { $0.record(nanoseconds: length) }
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
        // A completed batch may be reused immediately, so read its durability from `Waiting` and
        // not from the batch.
        for waiting in group where waiting.isDurable == isDurable {
            onComplete(waiting.batch)
        }
    }

    private func updateStatus() {
        let status = Status(
            segmentCount: log.segmentCount, byteCount: log.byteCount,
            pinningRanges: log.rangesPinningOldest)
        sharedStatus.withLock { $0 = status }
        currentSize.publish(0, UInt64(status.byteCount))
    }
}

/// The log writer's counters. Its thread writes them, and any thread may read them.
package struct LogMetrics: ~Copyable, Sendable {
    private let cells = AtomicCells(count: 4)

    package var bytes: UInt64 { cells.load(0) }
    package var batches: UInt64 { cells.load(1) }
    /// The number of writes. Each contains the batches that were queued at the time.
    package var groups: UInt64 { cells.load(2) }
    package var syncs: UInt64 { cells.load(3) }

    fileprivate func recordGroup(_ count: Int, bytes: Int) {
        cells.add(0, UInt64(bytes))
        cells.add(1, UInt64(count))
        cells.add(2, 1)
    }

    fileprivate func recordSync() { cells.add(3, 1) }
}
