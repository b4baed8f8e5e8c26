import Base
import EventLoops

/// Writes the entry log. It does group commit: all queued batches are written with one write and
/// one fsync, whichever ranges they came from.
///
/// ```
///   submit ------------> |batch|batch| -> thread: append, sync -> onComplete(batch), in order
///   enqueue, startWrite ->      "      -> WriteRing: one direct write -> takeWritten
/// ```
/// The second path saves the wake-ups of the thread. The cluster loop takes it for small groups,
/// and leaves everything that blocks to the thread. `Queue.isDraining` gives the log to one of the
/// two at a time.
///
/// Bounded by `LogLimits.waitingBytesMax`. Batches are returned through `onComplete`, which runs on
/// the writer's thread and passes each to the loop that submitted it. A failed write or fsync is
/// never retried, since the kernel may have discarded the unwritten data. `onFailure` exits the
/// process instead.
package final class LogWriter: @unchecked Sendable {
    // Safe to share: the queue and the status are guarded; the log and the fields about
    // writes belong to the thread that set `isDraining`.

    /// The batches that have been submitted but not started.
    private struct Queue {
        var waiting: [Waiting] = []
        var byteCount = 0
        /// Whether the log is in use: the thread is draining the queue or has been scheduled to, or
        /// a ring is writing.
        var isDraining = false
        var isClosed = false
        var hasFailed = false

        mutating func removeFirst(_ count: Int) {
            for index in 0..<count { byteCount -= waiting[index].byteCount }
            waiting.removeFirst(count)
        }
    }

    private struct Waiting {
        var batch: LogBatch
        var byteCount: Int
        var isDurable: Bool
    }

    /// A group that a ring is writing.
    private struct RingWrite {
        var ring: WriteRing
        var group: [Waiting]
        /// The result of a successful write.
        var length: Int
        var start: Instant
    }

    /// A ring is used only this soon after the last sync. Submitting a write can block while the
    /// file system's journal waits for the disk, and a recent sync shows that the disk responds.
    private static let ringPauseMax = Duration.milliseconds(100)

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
    /// The start of the last sync, or nil before the first.
    private var lastSync: Instant?
    /// Only the loop that calls `startWrite` uses this, and `stop` after that loop has exited.
    private var ringWrite: RingWrite?
    /// A ring's write that was short or failed. Repeating it blocks, so the thread does that.
    private var unfinished: (write: RingWrite, result: Int32)?
    private let now: @Sendable () -> Instant
    private let onComplete: @Sendable (LogBatch) -> Void
    private let onFailure: @Sendable (StoreError) -> Void
    private let queue = Guarded<Queue>(Queue())
    private let sharedStatus = Guarded<Status>(Status())
    private let syncTimes = Guarded(LatencyHistogram())
    private let currentSize = AtomicCells(count: 1)
    /// The segment in the upper half, and its synced size in the lower.
    private let synced = AtomicCells(count: 1)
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
    var syncedMark: LogMark {
        let packed = synced.load(0)
        return LogMark(segment: packed >> 32, size: Int(packed & 0xFFFF_FFFF))
    }

    package var syncLatency: LatencyHistogram { syncTimes.withLock { $0 } }
    /// The bytes of the batches that have been submitted but not started.
    package var waitingBytes: Int { queue.withLock { $0.byteCount } }

    /// Submits a batch. Returns false if the queue is full (retry when a batch completes) or the
    /// writer has stopped. The caller then still owns the batch.
    package func submit(_ batch: LogBatch) -> Bool {
        guard enqueue(batch) else { return false }
        if claimLog() { wakeThread() }
        return true
    }

    /// Like `submit`, but the batch may wait until the next `startWrite`.
    package func enqueue(_ batch: LogBatch) -> Bool {
        let size = batch.finish()
        let waiting = Waiting(batch: batch, byteCount: size, isDurable: batch.isDurable)
        return queue.withLock { queue in
            guard !queue.isClosed, queue.byteCount < LogLimits.waitingBytesMax else { return false }
            queue.waiting.append(waiting)
            queue.byteCount += size
            return true
        }
    }

    /// Writes the queued batches, stops the thread and closes the log. Must not be called from
    /// `onComplete`, or before the loops have exited.
    package func stop() {
        queue.withLock { $0.isClosed = true }
        thread.stop()
        if let write = ringWrite {
            guard let result = write.ring.takeResult() else { return }
            (ringWrite, unfinished) = (nil, (write, result))
        }
        // The thread has stopped, so write here whatever it had not started.
        guard !queue.withLock({ $0.hasFailed }), drain() else { return }
        do throws(StoreError) { try log.close() } catch { onFailure(error) }
    }

    /// Takes the log if batches are queued and nothing else is writing.
    private func claimLog() -> Bool {
        queue.withLock { queue in
            guard !queue.isDraining, !queue.waiting.isEmpty else { return false }
            queue.isDraining = true
            return true
        }
    }

    private func wakeThread() { _ = thread.submit { self.drain() } }

    // MARK: The cluster loop

    /// Starts to write the queued batches, unless a write is in progress. Call it after `enqueue`
    /// and after `takeWritten`. Only one loop may do so.
    package func startWrite(on ring: WriteRing?) {
        guard ringWrite == nil, claimLog() else { return }
        let start = now()
        guard let ring, syncInterval == .zero, let lastSync,
            start < lastSync + Self.ringPauseMax
        else { return wakeThread() }
        let group = queue.withLock { $0.byteCount > LogLimits.smallGroupBytesMax ? [] : $0.waiting }
        guard group.allSatisfy(\.isDurable), let staged = log.stage(group.map(\.batch)) else {
            return wakeThread()
        }
        queue.withLock { $0.removeFirst(group.count) }
        ringWrite = RingWrite(ring: ring, group: group, length: staged.bytes.count, start: start)
        ring.start(staged)
    }

    /// The batches that the ring has made durable since the last call. They follow all batches that
    /// were passed to `onComplete` before the last `startWrite`.
    package func takeWritten() -> [LogBatch] {
        guard let write = ringWrite, let result = write.ring.takeResult() else { return [] }
        ringWrite = nil
        guard result == write.length else {
            unfinished = (write, result)
            wakeThread()
            return []
        }
        do throws(StoreError) {
            try finish(write, result)
        } catch {
            fail(error)
            return []
        }
        if log.hasCompacted {
            wakeThread()
        } else {
            queue.withLock { $0.isDraining = false }
        }
        return write.group.map(\.batch)
    }

    private func finish(_ write: RingWrite, _ result: Int32) throws(StoreError) {
        try log.finishStaged(result)
        recordWrite(write.group)
        recordSync(since: write.start)
    }

    // MARK: The writer's thread

    /// Writes groups until the queue is empty. Returns false if the log has failed.
    @discardableResult
    private func drain() -> Bool {
        do throws(StoreError) {
            if let (write, result) = unfinished.take() {
                try finish(write, result)
                complete(write.group, isDurable: true)
            }
            while true {
                try removeSegments()
                if syncInterval > .zero, let lastSync {
                    BlockingPool.pause(lastSync + syncInterval - now())
                }
                guard let group = nextGroup() else { return true }
                try write(group)
            }
        } catch {
            fail(error)
            return false
        }
    }

    private func fail(_ error: StoreError) {
        queue.withLock { queue in
            queue = Queue()
            queue.isClosed = true
            // This prevents the log from being claimed again.
            queue.isDraining = true
            queue.hasFailed = true
        }
        onFailure(error)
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
            queue.removeFirst(count)
            return group
        }
    }

    private func write(_ group: [Waiting]) throws(StoreError) {
        var start = now()
        if group.allSatisfy(\.isDurable) {
            try log.appendAndSync(group.map(\.batch))
            recordWrite(group)
        } else {
            try log.append(group.map(\.batch))
            recordWrite(group)
            complete(group, isDurable: false)
            guard group.contains(where: \.isDurable) else { return }
            start = now()
            try log.sync()
        }
        recordSync(since: start)
        complete(group, isDurable: true)
    }

    /// Removes the segments that the last group made unnecessary, and updates the status.
    private func removeSegments() throws(StoreError) {
        if log.hasCompacted {
            try log.removeCovered()
            updateStatus()
        } else if log.segmentCount != status.segmentCount {
            updateStatus()
        }
    }

    private func recordWrite(_ group: [Waiting]) {
        metrics.recordGroup(group.count, bytes: group.reduce(0) { $0 + $1.byteCount })
        currentSize.publish(0, UInt64(log.byteCount))
    }

    private func recordSync(since start: Instant) {
        lastSync = start
        let mark = log.syncedMark
        synced.publish(0, mark.segment << 32 | UInt64(UInt32(clamping: mark.size)))
        let length = now().nanoseconds(since: start)
        syncTimes.withLock { $0.record(nanoseconds: length) }
        metrics.recordSync()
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

/// The log writer's counters. The thread that has the log writes them, and any thread may read
/// them.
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
