import Base
import Cluster
import EventLoops

/// Where a node keeps its data, and how its disks are used.
package struct NodeStoreOptions: Sendable {
    package var directory: DataDirectory
    package var rocks = RocksOptions()
    /// The number of threads that read values for the loops, and the most reads that may be queued
    /// for them.
    package var readerThreads = 2
    package var readsWaitingMax = 65_536
    /// The log size above which all ranges are asked to checkpoint, so that the log can be
    /// truncated. Replay at startup takes about 60 ms per megabyte.
    package var logBytesMax = 128 << 20
    /// The size of one log segment. The log is truncated by whole segments.
    package var segmentBytesMax = LogLimits.segmentBytesMax
    /// Entries from this size on stay on disk at the start: see `LargeMemory.bytesMin`.
    package var largeBytesMin = Int.max
    /// The minimum time between the starts of two fsyncs of the log.
    package var syncInterval = Duration.zero
    /// A monotonic clock.
    package var now: @Sendable () -> Instant
    /// Restarts the process after the state store was found damaged, or has stopped: see
    /// `StateRepair` and `StoreWatch`.
    package var restart: (@Sendable (_ reason: String) -> Void)?
    /// Reports a failure that does not end the process.
    package var logError: @Sendable (String) -> Void = { _ in }

    /// Stops the node after a `CopyConflict`. The reason begins with the name of the event.
    package var retire: @Sendable (_ reason: String) -> Void = { exitProcess(because: $0) }

    package init(directory: DataDirectory, now: @escaping @Sendable () -> Instant) {
        self.directory = directory
        self.now = now
    }
}

/// A node's data on disk: directory, log and applied state, and the threads that write and read
/// them.
///
/// ```
///   cluster loop -- batches --> log writer        one write and one fsync for all queued
///   workers -- checkpoints ---> state writer      lets the log be truncated
///   workers -- reads ---------> readers
/// ```
/// Opened before the loops start and stopped after they have exited. Results reach the loops
/// through `CompletionQueue`. A failed write of the log exits the process, because nothing more may
/// be acknowledged. A failed checkpoint is repeated, under the `StoreWatch`.
package final class NodeStore: RangeSource, Sendable {
    package var directory: DataDirectory { options.directory }
    /// The ranges in the state store when it was opened.
    package let states: [AppliedState]
    /// The contents of the log beyond those states.
    package let recovery: LogRecovery
    package let log: LogWriter
    package let memory: NodeMemory
    private let state: RocksStateStore
    private let reader: StateReader
    /// A single thread that writes checkpoints one at a time and also frees them.
    private let checkpoints: StateReader
    /// The thread that reads and writes snapshots transferred between nodes.
    let snapshots: SnapshotThread
    /// The thread that reads the state for backups.
    package let exports: ExportThread
    private let checksums: ChecksumThread
    let compactions: CompactionThread
    /// Carries large entries between the workers and the cluster loop.
    package let buffers = BufferExchange()
    let repair: StateRepair
    private let watch: StoreWatch
    /// The damage for which the state store was replaced at this start, if any.
    package let discardedDamage: String?
    /// Whether the files of a damaged state store were on disk at the start.
    private let keepsDamagedFiles: Bool
    private let options: NodeStoreOptions
    /// The loops that have ranges: all but the cluster loop.
    private let workerCount: Int
    let responses: CompletionQueue<StateStoreClient.Response>
    /// Log batches that have reached their required durability, for the cluster loop.
    package let written: CompletionQueue<LogBatch>
    /// Parts of large entries for the cluster loop, by the node that wants them.
    let logParts: CompletionQueue<[UInt8]?>
    /// Reads large entries back from the log. Each replica and each node has a few jobs.
    let logReader: BlockingPool
    let snapshotResponses: CompletionQueue<SnapshotResponse>
    /// The newest node addresses, while the job that saves them is queued.
    private let newestNodes = Guarded<[NodeID: ListenAddress]?>(nil)
    /// Whether the job that raises the directory's format is queued. Only loop 0 queues it.
    private let isRaisingFormat = Guarded(false)
    /// When `limitLog` last found nothing to free or asked for checkpoints, and the newest segment
    /// at its last request.
    private let lastRequest: Guarded<(at: Instant, segment: UInt64)>
    /// A full segment is removed after this time, however short the log is. On a full disk, deleted
    /// rows leave the state store as often. Each checkpoint must be compacted, which takes room.
    private static let requestInterval = Duration.seconds(30)
    package let disk: DiskGauge
    private let firstWorker = Guarded<LoopHandle?>(nil)
    private let isStopping = Guarded(false)
    private let sharedMetrics = Guarded(StoreMetrics())

    /// `loops` is the number of loops on the node, including the cluster loop, which is the last.
    /// `initial` provides the ranges that a new node starts with. They are on disk before this
    /// returns.
    package init(
        _ options: NodeStoreOptions, loops: Int, initial: (NodeID) -> [RangeDescriptor]
    ) throws(StoreError) {
        self.options = options
        workerCount = loops - 1
        let directory = options.directory
        repair = StateRepair(directory, restart: options.restart)
        var rocks = options.rocks
        rocks.compactsAutomatically = !directory.quota.exists
        (state, discardedDamage) = try repair.open(rocks)
        keepsDamagedFiles = repair.keepsDamagedFiles
        if directory.format.dividesLargeValues { state.divideLargeValues() }
        let isMarked = try AppliedState.isMarked(state)
        var found = try AppliedState.all(in: state)
        let gauge = DiskGauge(directory)
        disk = gauge
        // The caller may try again, so a failure must leave no thread behind.
        var isOpen = false
        defer { if !isOpen { gauge.stop() } }
        lastRequest = Guarded((options.now(), 0))
        let opened = try Self.openLog(options, found, gauge, isMarked: isMarked)
        snapshotResponses = CompletionQueue(loops: loops)
        responses = CompletionQueue(loops: loops)
        logParts = CompletionQueue(loops: loops)
        let written = CompletionQueue<LogBatch>(loops: loops)
        self.written = written
        var recovered = opened.recovery
        if discardedDamage != nil { recovered.abandonReplicas() }
        recovery = recovered
        // A node whose replicas have all been removed must not create the initial ranges again.
        if !isMarked, found.isEmpty {
            if let range = opened.recovery.ranges.first {
                throw StoreError(
                    .corruption, directory.statePath,
                    "has no ranges, but the log contains \(range.id): is its volume mounted?")
            }
            if opened.recovery.removed.isEmpty {
                found = initial(directory.identity.node).map { AppliedState($0) }
            }
        }
        if !isMarked { try AppliedState.begin(state, with: found) }
        isOpen = true
        states = found
        reader = StateReader(
            state, threadCount: options.readerThreads, queueLimit: options.readsWaitingMax)
        logReader = BlockingPool(threadCount: 1, queueLimit: options.readsWaitingMax)
        exports = ExportThread(state, now: options.now)
        checkpoints = StateReader(
            state, threadCount: 1, queueLimit: (5 + VerificationLimits.checksumsMax) * loops + 1)
        snapshots = SnapshotThread(state, repair)
        checksums = ChecksumThread(workers: workerCount)
        compactions = CompactionThread(state, directory, rocks)
        watch = StoreWatch(state, gauge, repair, options)
        memory = NodeMemory(directory, found, recovered)
        let cluster = WorkerIndex(UInt16(loops - 1))
        log = LogWriter(
            opened.log, syncInterval: options.syncInterval, now: options.now
        ) { batch in
            written.put(batch, worker: cluster, token: batch.token)
        }
    }

    /// Throws if the log has lost data of which no other node has a copy, or may be the last copy.
    private static func openLog(
        _ options: NodeStoreOptions, _ states: [AppliedState], _ gauge: DiskGauge, isMarked: Bool
    ) throws(StoreError) -> (log: EntryLog, recovery: LogRecovery) {
        let directory = options.directory
        let owner = LogIdentity(cluster: directory.identity.cluster, node: directory.identity.node)
        let disk = FileDisk(
            folder: directory.logPath, marks: MarkFile(in: directory.path, owner), gauge: gauge)
        // The log is created before the state is marked, so a marked state always has a log.
        if isMarked, try disk.segments().isEmpty {
            throw StoreError(
                .corruption, directory.logPath,
                "is empty, but the state has ranges: is its volume mounted? If the log is lost, "
                    + "keep this directory, and start with a new one (in a cluster, as a new node)")
        }
        // Such a log must not vote, but opening it would delete it. It is probably whole, and the
        // other copies may be worse, so only an operator can decide.
        if disk.syncedMark == nil, !directory.isDisposable, try !disk.segments().isEmpty {
            throw StoreError(
                .corruption, directory.logPath,
                "\(LogRecovery.unreadableMark). If the other nodes of a cluster are ready, keep "
                    + "this directory and replace the node. Otherwise \(lossRemedy(directory.path))"
                    + "; see Docs/Run/RECOVERY.md")
        }
        func failure(_ damage: LogRecovery.Damage, _ remedy: String = "") -> StoreError {
            StoreError(
                .corruption, damage.path, "at byte \(damage.offset): \(damage.problem)" + remedy)
        }
        // The other replicas of such a range could not elect a leader that rebuilds this one.
        let isNeeded = states.contains { $0.members.voters == [owner.node] } || !isMarked
        let opened = try EntryLog.open(
            disk, as: owner, segmentBytesMax: options.segmentBytesMax,
            largeBytesMin: options.largeBytesMin
        ) { recovery throws(StoreError) in
            guard isNeeded, recovery.lostMark != nil, let damage = recovery.damage.last else {
                return
            }
            throw failure(damage, "; " + lossRemedy(directory.path))
        }
        if let damage = opened.recovery.damage.first,
            opened.recovery.isFinal(for: states, on: owner.node)
        {
            throw failure(damage)
        }
        return opened
    }

    static func lossRemedy(_ path: String) -> String {
        "restore a backup, or delete \(path)/\(MarkFile.name) to start without the lost writes"
    }

    /// Ends the node, and keeps its directory from being started again. Any thread may call this.
    package func retire(after conflict: CopyConflict) {
        guard memory.recordOutdated() else { return }
        snapshots.run { [options] _ in
            options.retire(ConflictMarker.record(conflict, in: options.directory.path))
        }
    }

    /// Any thread may call this.
    func record(_ copies: CopyCheck) {
        sharedMetrics.withLock { metrics in
            metrics.outdatedPeers = copies.outdatedPeers
            metrics.hasConflict = copies.conflict != nil
        }
    }

    /// Supplies the loops' handles once the loops are running.
    package func connect(_ loops: [LoopHandle]) {
        firstWorker.withLock { $0 = loops[0] }
        responses.connect(loops)
        written.connect(loops)
        logParts.connect(loops)
        snapshotResponses.connect(loops)
    }

    package func storePort(of worker: WorkerIndex) -> StateStoreClient {
        StateStoreClient(store: self, worker: worker)
    }

    /// Loads a range's stored state into its machine. This blocks on the disk, so call it only
    /// before the loop serves clients.
    package func load(_ applied: AppliedState, into machine: any RangeMachine) {
        applied.summary.withRawSpan { machine.load(summary: $0) }
        let store = applied.descriptor.id.store.rawValue
        let bounds = KeyBounds(
            start: [store] + applied.descriptor.bounds.start,
            end: applied.descriptor.bounds.end.map { [store] + $0 } ?? [store + 1])
        do throws(StoreError) {
            try state.forEachRow(in: bounds) { stored, value in
                let key = stored.extracting(1..<stored.byteCount)
                machine.load(key: key, value: value)
                let next = machine.nextKeyToLoad
                return KeyOrder.compare(next, key) > 0 ? [store] + next : nil
            }
        } catch {
            repair.fail("\(applied.descriptor.id.name) cannot be read", error)
        }
    }

    // MARK: Requests from workers

    /// Queues a read. Returns false if the queue is full.
    func read(_ keys: [[UInt8]], bytesMax: Int, for worker: WorkerIndex, ticket: UInt64) -> Bool {
        reader.get(keys, bytesMax: bytesMax) { [responses, repair] result in
            switch result {
            case .success(let values): responses.put(.values(values), worker: worker, token: ticket)
            // Reporting the value as absent would lose data.
            case .failure(let error): repair.fail("stored state cannot be read", error)
            }
        }
    }

    func write(_ checkpoint: Checkpoint, for worker: WorkerIndex) {
        let isTaken = checkpoints.run { [self] _ in
            var hasFailed = false
            while !write(checkpoint, hasFailed: &hasFailed) {
                if isStopping.withLock({ $0 }) { return }
                BlockingPool.pause(FullDiskLimits.checkpointRetryDelay)
            }
            watch.recordCheckpoint(error: nil)
            disk.endClaim(checkpoint.byteCount)
            responses.put(.checkpointWritten, worker: worker, token: 0)
        }
        invariant(isTaken, "the checkpoint queue is full")
    }

    /// Returns false if the disk has no room for the checkpoint and a small segment of the log,
    /// or if the store cannot write it. A failed write changes nothing, so one does no harm.
    private func write(_ checkpoint: Checkpoint, hasFailed: inout Bool) -> Bool {
        let needed = UInt64(checkpoint.byteCount + LogLimits.segmentBytesMin)
        guard state.stoppingError == nil, directory.ballast.makeRoom(for: needed) else {
            return false
        }
        do throws(StoreError) {
            try state.ingest(checkpoint.write)
            return true
        } catch {
            let doing = "a checkpoint cannot be written"
            if error.kind == .corruption { repair.fail(doing, error) }
            if error.kind == .full { directory.ballast.delete() }
            // The next attempt must not set off a compaction that exceeds the quota.
            if error.isQuota { compactions.review(freeBytes: 0) }
            if hasFailed {
                watch.recordCheckpoint(error: error)
            } else {
                options.logError("\(doing): \(error)")
            }
            hasFailed = true
            return false
        }
    }

    func computeChecksum(_ request: ChecksumRequest, for worker: WorkerIndex, ticket: UInt64) {
        // Take the view on the checkpoint thread, after the earlier checkpoints and before later
        // ones.
        let isTaken = checkpoints.run { [state, checksums, responses] _ in
            checksums.compute(request, view: state.snapshot(of: .all)) {
                responses.put(.checksum($0), worker: worker, token: ticket)
            }
        }
        invariant(isTaken, "the checkpoint queue is full")
    }

    func discardState(damagedIn range: RangeID) {
        let error = StoreError(.corruption, directory.statePath, "a block has a wrong checksum")
        snapshots.run { [repair] _ in repair.fail("\(range.name) cannot be verified", error) }
    }

    /// Lets a loop that was preempted drop its reference to a checkpoint before memory is trimmed.
    private static let trimDelay = Duration.milliseconds(10)

    func release(_ checkpoint: Checkpoint) {
        // The last reference frees the checkpoint. The loop has released its own by the time the
        // job runs.
        _ = checkpoints.run { _ in withExtendedLifetime(checkpoint) {} }
        guard checkpoint.isIdle else { return }
        _ = checkpoints.run { _ in
            BlockingPool.pause(Self.trimDelay)
            ProcessMemory.trim()
        }
    }

    /// Saves the addresses of the cluster's nodes for the next start. However often they change, at
    /// most one job is queued, and it writes the newest list. If the write fails, the older list
    /// stays, which is harmless because startup uses it only as a first guess.
    package func remember(_ nodes: [NodeID: ListenAddress]) {
        let isWaiting = newestNodes.withLock { newest in
            defer { newest = nodes }
            return newest != nil
        }
        if isWaiting { return }
        let isTaken = checkpoints.run { [directory, newestNodes] _ in
            let nodes = newestNodes.withLock { newest in
                defer { newest = nil }
                return newest
            }
            if let nodes { try? directory.save(nodes) }
        }
        invariant(isTaken, "the checkpoint queue is full")
    }

    /// Records that the next start may empty the directory, and then calls `done` on another
    /// thread.
    package func markDisposable(isDrained: Bool, then done: @escaping @Sendable () -> Void) {
        snapshots.run { [directory] _ throws(StoreError) in
            try directory.markDisposable(isDrained: isDrained)
            done()
        }
    }

    /// Raises the directory's format to the cluster's active version. At most one job is queued. If
    /// the write fails, the next call repeats it; until then an older release still stops at the
    /// first log entry or range of the later version.
    package func raiseFormat(to version: ClusterVersion) {
        guard version > directory.format, !isRaisingFormat.withLock({ $0 }) else { return }
        isRaisingFormat.withLock { $0 = true }
        let isTaken = checkpoints.run { [directory, isRaisingFormat, state] _ in
            try? directory.raiseFormat(to: version)
            if directory.format.dividesLargeValues { state.divideLargeValues() }
            isRaisingFormat.withLock { $0 = false }
        }
        invariant(isTaken, "the checkpoint queue is full")
    }

    /// Call it about once a second, from any thread. It does not block.
    package func review(keepsBallast: Bool) {
        disk.measure(growsBallast: keepsBallast, waking: firstWorker.withLock { $0 })
        compactions.review(freeBytes: disk.freeBytes)
        watch.review(logBytes: log.metrics.bytes)
        exports.closeIdle()
        limitLog()
    }

    /// Reviews the disk earlier if the log grows fast. Call it at each tick of the cluster loop.
    func followLog() {
        guard disk.hasLogGrown(to: log.metrics.bytes) else { return }
        disk.measure(growsBallast: false, waking: firstWorker.withLock { $0 })
        if isDiskFull { limitLog() }
    }

    /// Asks every worker for a checkpoint if the log is larger than `logBytesMax`. Messages that
    /// are consumed quickly fill the log while barely changing the ranges, and an idle range pins
    /// old segments. On a full disk, each full segment is too much. A worker whose ranges are
    /// unchanged writes no checkpoint.
    private func limitLog() {
        let (now, newest) = (options.now(), log.syncedMark.segment)
        let (isExcessive, isFull) = (excessLog != nil, isDiskFull)
        let mayFree = isFull || log.status.segmentCount > 1
        let isDue = lastRequest.withLock { last in
            if !mayFree { last.at = now }
            // On a full disk, a checkpoint every second would need room for many compactions.
            let isUrgent = isExcessive && (!isFull || newest != last.segment)
            guard isUrgent || now >= last.at + Self.requestInterval else { return false }
            last = (now, newest)
            return true
        }
        for worker in 0..<workerCount where isDue {
            responses.put(.checkpointWanted, worker: WorkerIndex(UInt16(worker)), token: 0)
        }
    }

    /// Whether the node considers its disk full. Any thread may read this.
    package var isDiskFull: Bool { disk.isFull }

    /// The log's status if it is larger than `logBytesMax`, or has a full segment on a full disk.
    /// Any thread may read this.
    package var excessLog: LogWriter.Status? {
        let status = log.status
        let isExcessive =
            isDiskFull ? status.segmentCount > 1 : status.byteCount > options.logBytesMax
        return isExcessive ? status : nil
    }

    /// Any thread may read this.
    package var metrics: StoreMetrics { sharedMetrics.withLock { $0 } }

    /// Publishes the cluster loop's metrics. A reader thread adds RocksDB's, which may block.
    /// Call it once a second.
    func updateMetrics(
        _ consensus: ConsensusMetrics, health: MachineHealth.Status, lag: [RangeID: UInt64],
        links: LinkCounters?
    ) {
        sharedMetrics.withLock { metrics in
            metrics.consensus = consensus
            metrics.health = health
            metrics.replicationLag = lag
            metrics.links = links
        }
        _ = reader.run { [state, sharedMetrics, repair, keepsDamagedFiles] _ in
            state.ageCache()
            var rocks = state.metrics
            rocks.keepsDamagedFiles = keepsDamagedFiles && repair.keepsDamagedFiles
            sharedMetrics.withLock { $0.rocks = rocks }
        }
    }

    /// Flushes the queued writes and releases the directory. Call it after the loops have exited.
    package func stop() {
        isStopping.withLock { $0 = true }
        watch.stop()
        disk.stop()
        log.stop()
        memory.stop()
        snapshots.stop()
        exports.stop()
        checkpoints.stop()
        checksums.stop()
        reader.stop()
        logReader.stop()
        compactions.stop()
    }
}
