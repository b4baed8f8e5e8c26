import Base

/// Notices that the state store cannot write, and restarts the node if only that can help.
///
/// ```
///   RocksDB has stopped, or   -> log the error, count as full and not ready
///   checkpoints keep failing  -> wait for room and for `StoreRestartRule` -> restart
/// ```
/// RocksDB stops for good after most errors of a compaction, also after an exceeded quota, and
/// reports that only to the next write. A checkpoint that merely lacks room needs no restart. The
/// length of the file `restarts` counts the restarts in a row, which needs no free block. The watch
/// also keeps the `DiskQuota` current.
///
/// It has a thread of its own, for which at most one review waits.
final class StoreWatch: @unchecked Sendable {
    // Safe to share: only the thread uses the variables.

    /// The pause after a measurement of the quota: at least this, and this many times its duration.
    private static let measurementPauseMin = Duration.seconds(3)
    private static let measurementPauseFactor = 20
    /// The log is quiet if it has grown by less than this since the last review.
    private static let quietLogBytes: UInt64 = 64 << 10

    private let state: RocksStateStore
    private let disk: DiskGauge
    private let repair: StateRepair
    private let options: NodeStoreOptions
    private let thread = BlockingPool(threadCount: 1, queueLimit: 1)
    private let checkpointError = Guarded<StoreError?>(nil)
    private let counterPath: String
    private var rule: StoreRestartRule
    private var hasLoggedStop = false
    private var nextMeasurement = Instant.zero
    private var loggedBytes: UInt64 = 0

    init(
        _ state: RocksStateStore, _ disk: DiskGauge, _ repair: StateRepair,
        _ options: NodeStoreOptions
    ) {
        self.state = state
        self.disk = disk
        self.repair = repair
        self.options = options
        counterPath = options.directory.path + "/restarts"
        let restarts = (try? OpenFile(counterPath, for: .reading).size()) ?? 0
        rule = StoreRestartRule(restarts: restarts, start: options.now())
    }

    /// Takes the error with which a checkpoint has failed again, or nil once it is written.
    func recordCheckpoint(error: StoreError?) { checkpointError.withLock { $0 = error } }

    /// Call about once a second, with the bytes that the log has written. Does not block.
    func review(logBytes: UInt64) {
        _ = thread.submit { [self] in
            reviewStore()
            reviewQuota(isLogQuiet: logBytes < loggedBytes + Self.quietLogBytes)
            loggedBytes = logBytes
        }
    }

    func stop() { thread.stop() }

    private func reviewStore() {
        let stop = state.stoppingError
        if let stop, !hasLoggedStop {
            if stop.kind == .corruption { repair.fail("the state store has stopped", stop) }
            options.logError("the state store has stopped: \(stop)")
            disk.quota.record(stop)
        }
        hasLoggedStop = stop != nil
        let error = stop ?? checkpointError.withLock { $0 }
        disk.record(isStoreFailing: error != nil)
        guard let error, stop != nil || error.kind != .full else {
            if rule.recordHealth(at: options.now()) { try? Directory.remove(file: counterPath) }
            return
        }
        // The next process must know of the quota, or it would begin the same compaction.
        if disk.quota.isSuspected, isCompactionIdle { disk.quota.measure() }
        let hasRoom = !disk.quota.isSuspected && hasRoomToStart
        if rule.isDue(after: error, hasRoom: hasRoom, at: options.now()) { restart(after: error) }
    }

    /// A start also gets the room that the failed compaction has taken.
    private var hasRoomToStart: Bool {
        let unused = state.unusedTables.reduce(0) { $0 + FileBytes.allocatedSize(of: $1) }
        return unused >= FullDiskLimits.freeBytesMin
            || disk.ballast.makeRoom(for: FullDiskLimits.freeBytesMin)
    }

    /// Only the first restart in a row keeps the process. A supervisor must see the further ones.
    private func restart(after error: StoreError) {
        let count = rule.restarts + 1
        let isCounted = (try? OpenFile(counterPath, for: .locking).truncate(to: count)) != nil
        let reason = "the state store cannot go on (\(error))"
        guard isCounted, count == 1, let restart = options.restart else {
            exitProcess(because: reason)
        }
        restart(reason)
    }

    private var isCompactionIdle: Bool { state.metrics.runningCompactions == 0 }

    /// A measurement can make other writes fail, so it waits until few are to be expected.
    private func reviewQuota(isLogQuiet: Bool) {
        let (quota, start) = (disk.quota, options.now())
        guard quota.isSuspected || quota.isHidden && (isLogQuiet || disk.isFull),
            start >= nextMeasurement, isCompactionIdle
        else { return }
        quota.measure()
        let end = options.now()
        nextMeasurement =
            end + max(Self.measurementPauseMin, (end - start) * Self.measurementPauseFactor)
    }
}
