import Base
import EventLoops

/// Where a node keeps its data, and how its disks are used.
package struct NodeStoreOptions: Sendable {
    package var directory: DataDirectory
    package var rocks = RocksOptions()
    /// Threads that read values for loops, and reads that may wait for one.
    package var readerThreads = 2
    package var readsWaitingMax = 65_536
    /// Log on disk above which all ranges are asked for a checkpoint, so that it can be cut: what a
    /// start has to apply again takes about 60 ms a megabyte.
    package var logBytesMax = 128 << 20
    /// Size of one of the log's files: what is cut off goes by whole files.
    package var segmentBytesMax = LogLimits.segmentBytesMax
    /// Least time between the beginnings of two syncs of the log.
    package var syncInterval = Duration.zero
    /// A clock that never steps.
    package var now: @Sendable () -> Instant

    package init(directory: DataDirectory, now: @escaping @Sendable () -> Instant) {
        self.directory = directory
        self.now = now
    }
}

/// A node's data on disk: directory, log and applied state, and the threads that write and read
/// them.
///
/// ```
///  cluster loop -- batches --> log's writer      one write and one sync for all that queued up
///  workers -- checkpoints ---> state's writer    what the log need no longer keep
///  workers -- reads ---------> readers
/// ```
/// Opened before the loops start, stopped after they have ended. Its answers reach the loops by
/// `CompletionQueue`. What cannot be written ends the process: nothing more may be acknowledged.
package final class NodeStore: RangeSource, Sendable {
    package let directory: DataDirectory
    /// Ranges as they lie in the state store; empty at the first start.
    package let states: [AppliedState]
    /// What the log holds behind them.
    package let recovery: LogRecovery
    package let log: LogWriter
    private let state: RocksStateStore
    private let reader: StateReader
    /// One thread: checkpoints are written one after the other, and freed there.
    private let checkpoints: StateReader
    /// Ranges that come from other nodes, or go there.
    let snapshots: SnapshotThread
    private let options: NodeStoreOptions
    /// The loops that have ranges: all but the cluster loop.
    private let workerCount: Int
    let responses: CompletionQueue<StateStoreClient.Response>
    /// Batches of the log that are as safe as they were to be, for the cluster loop.
    package let written: CompletionQueue<LogBatch>
    let snapshotResponses: CompletionQueue<SnapshotResponse>
    /// Where the nodes of the cluster are, while a job waits that writes it down.
    private let newestNodes = Guarded<[NodeID: ListenAddress]?>(nil)
    /// Counts the calls of `makeRoom` that asked a worker.
    private let requests = AtomicCells(count: 1)

    /// `loops`: all of the node's, the cluster loop, which is the last, included. `initial` says
    /// which ranges a new node begins with; they are on disk before this returns.
    package init(
        _ options: NodeStoreOptions, loops: Int, initial: (NodeID) -> [RangeDescriptor]
    ) throws(StoreError) {
        self.options = options
        workerCount = loops - 1
        directory = options.directory
        state = try RocksStateStore(directory.statePath, options.rocks)
        let disk = FileDisk(folder: directory.logPath)
        let isMarked = try AppliedState.isMarked(state)
        // There was a log before the state was marked, and there is always one since.
        if isMarked, try disk.segments().isEmpty {
            throw StoreError(
                .corruption, directory.logPath,
                "is empty, but the state has ranges: is its volume mounted? If the log is lost, "
                    + "start with an empty data directory (in a cluster, as a new node)")
        }
        reader = StateReader(
            state, threadCount: options.readerThreads, queueLimit: options.readsWaitingMax)
        checkpoints = StateReader(state, threadCount: 1, queueLimit: 4 * loops)
        snapshots = SnapshotThread(state)
        snapshotResponses = CompletionQueue(loops: loops)
        responses = CompletionQueue(loops: loops)
        let written = CompletionQueue<LogBatch>(loops: loops)
        self.written = written
        let opened = try EntryLog.open(
            disk,
            as: LogIdentity(
                cluster: directory.identity.cluster, node: directory.identity.node),
            segmentBytesMax: options.segmentBytesMax)
        recovery = opened.recovery
        var found = try AppliedState.all(in: state)
        if let damage = opened.recovery.damage.first,
            opened.recovery.isFinal(for: found, on: directory.identity.node)
        {
            throw StoreError(
                .corruption, damage.path, "at byte \(damage.offset): \(damage.problem)")
        }
        // A node that had ranges and has given them up does not begin anew.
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
        states = found
        let cluster = WorkerIndex(UInt16(loops - 1))
        log = LogWriter(
            opened.log, syncInterval: options.syncInterval, now: options.now
        ) { batch in
            written.put(batch, worker: cluster, token: batch.token)
        }
    }

    /// The loops' handles, once they run.
    package func connect(_ loops: [LoopHandle]) {
        responses.connect(loops)
        written.connect(loops)
        snapshotResponses.connect(loops)
    }

    package func storePort(of worker: WorkerIndex) -> StateStoreClient {
        StateStoreClient(store: self, worker: worker)
    }

    /// Gives a machine what the state store has of its range. Waits for the disk: only before the
    /// loop has anybody to serve.
    package func load(_ applied: AppliedState, into machine: any RangeMachine) {
        applied.summary.withRawSpan { machine.load(summary: $0) }
        let store = applied.descriptor.id.store.rawValue
        var bounds = KeyBounds(
            start: [store] + applied.descriptor.bounds.start,
            end: applied.descriptor.bounds.end.map { [store] + $0 } ?? [store + 1])
        do throws(StoreError) {
            while true {
                let rows = try state.scan(bounds, ScanLimits(bytesMax: 4 << 20, rowsMax: 65_536))
                rows.forEach { key, value in
                    machine.load(key: key.extracting(1..<key.byteCount), value: value)
                }
                guard let next = rows.next else { return }
                bounds.start = next
            }
        } catch {
            endProcess(because: "\(applied.descriptor.id) cannot be read: \(error)")
        }
    }

    // MARK: For the doors

    /// False if too much waits.
    func read(_ keys: [[UInt8]], for worker: WorkerIndex, ticket: UInt64) -> Bool {
        reader.get(keys) { [responses] result in
            switch result {
            case .success(let values): responses.put(.values(values), worker: worker, token: ticket)
            // To answer that nothing is there would lose it.
            case .failure(let error): endProcess(because: "stored state cannot be read: \(error)")
            }
        }
    }

    func write(_ checkpoint: Checkpoint, for worker: WorkerIndex) {
        let isTaken = checkpoints.run { [responses] store in
            do throws(StoreError) {
                try store.ingest { writer in
                    checkpoint.forEachRow { key, value in
                        if let value {
                            writer.put(key, RawSpan(_unsafeBytes: value))
                        } else {
                            writer.delete(key)
                        }
                    }
                }
            } catch {
                endProcess(because: "a checkpoint cannot be written: \(error)")
            }
            responses.put(.checkpointWritten, worker: worker, token: 0)
        }
        invariant(isTaken, "the checkpoint queue is full")
    }

    func release(_ checkpoint: Checkpoint) {
        // Whoever lets go last frees; the loop has done so when the job runs.
        _ = checkpoints.run { _ in withExtendedLifetime(checkpoint) {} }
    }

    /// Keeps where the nodes of the cluster are, for the next start. However often they move, one
    /// job waits at most, and writes the newest list. If it cannot, the older one stays: a start
    /// only looks there first.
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

    /// Asks every worker for a checkpoint where more log has gathered than `logBytesMax`: messages
    /// that are soon consumed fill the log and leave next to nothing in the ranges, and a quiet
    /// range holds on to old parts of it. Any thread; to be called about once a second.
    package func limitLog() {
        guard excessLog != nil else { return }
        for worker in 0..<workerCount {
            responses.put(.checkpointWanted, worker: WorkerIndex(UInt16(worker)), token: 0)
        }
    }

    /// Asks one worker after the other for a checkpoint, as long as one fits into what is free: for
    /// a full disk. What clients have taken leaves it only then, and little more changes where
    /// publishes are refused. A worker whose ranges have not changed makes none. Any thread.
    package func makeRoom(free: UInt64) {
        guard free > UInt64(RangeLimits.layerBytesMax) else { return }
        let worker = requests.add(0, 1) % UInt64(workerCount)
        responses.put(.checkpointWanted, worker: WorkerIndex(UInt16(worker)), token: 0)
    }

    /// What there is of the log, where that is more than `logBytesMax`. Any thread.
    package var excessLog: LogWriter.Status? {
        let status = log.status
        return status.byteCount > options.logBytesMax ? status : nil
    }

    /// Writes what waits and lets go of the directory. After the loops have ended.
    package func stop() {
        log.stop()
        snapshots.stop()
        checkpoints.stop()
        reader.stop()
    }
}
