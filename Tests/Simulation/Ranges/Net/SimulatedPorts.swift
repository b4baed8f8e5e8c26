import Base
import KV

/// Simulates the log writer thread. All queued batches share one write and one sync, and complete
/// after the sync latency.
package final class SimulatedLogPort: LogPort {
    private let log: EntryLog
    private var waiting: [LogBatch] = []
    private var syncing: [LogBatch] = []
    private var syncedAt = 0
    /// The batches that have reached their required durability. The cluster loop takes them in its
    /// next turn.
    private(set) var written: [LogBatch] = []

    private let disk: SimulatedDisk
    private var reads: [(place: LogPlace, node: NodeID)] = []

    package init(_ log: EntryLog, on disk: SimulatedDisk) {
        self.log = log
        self.disk = disk
    }

    package var isIdle: Bool {
        waiting.isEmpty && syncing.isEmpty && written.isEmpty && reads.isEmpty
    }

    package func read(_ place: LogPlace, for node: NodeID) { reads.append((place, node)) }

    package func completeReads(for consensus: ConsensusMachine) {
        for (place, node) in exchange(&reads, with: []) {
            var bytes = [UInt8](repeating: 0, count: place.count)
            let isRead = bytes.withUnsafeMutableBytes { (try? disk.read(place, into: $0)) != nil }
            consensus.completeLogRead(isRead ? bytes : nil, for: node)
        }
    }

    package func write(_ batch: LogBatch) { waiting.append(batch) }

    package var syncedMark: LogMark { log.syncedMark }

    package var isSyncing: Bool { !syncing.isEmpty }

    /// Moves log tails if the log has grown too long, as the node's shell does.
    func moveTails(by consensus: ConsensusMachine) {
        consensus.moveTails(of: log.rangesPinningOldest, logBytes: log.byteCount)
    }

    package func takeWritten() -> [LogBatch] {
        defer { written = [] }
        return written
    }

    /// Performs the same steps in the same order as `LogWriter`. `latency` is the number of steps
    /// that a sync takes.
    package func work(at step: Int, latency: Int) throws(StoreError) {
        if !syncing.isEmpty {
            guard step >= syncedAt else { return }
            try log.sync()
            written += syncing
            syncing = []
            if log.hasCompacted { try log.removeCovered() }
        }
        guard !waiting.isEmpty else { return }
        let group = waiting
        waiting = []
        try log.append(group)
        written += group.filter { !$0.isDurable }
        syncing = group.filter(\.isDurable)
        syncedAt = step + latency
    }
}

/// Simulates the state store's threads. Reads complete in any order. A checkpoint is written in one
/// step, and its completion is reported in a later one.
package final class SimulatedStateStorePort: StateStorePort {
    private enum Job {
        case read([[UInt8]], bytesMax: Int, ticket: UInt64)
        case ingest(Checkpoint)
        case install(RangeID, KeyBounds?)
        case remove(RangeID, KeyBounds)
        case load(KeyBounds)
        case checksum(ChecksumResult, ticket: UInt64)
        /// Reports the completion of an earlier job to the host.
        case tell((RangeHost) -> Void)
    }

    private let store: MemoryStateStore
    private let stage: SnapshotStage
    private var jobs: [(step: Int, job: Job)] = []
    private var random: SeededRandom
    /// The step of the worker's last turn.
    private var step = 0
    var delayMax = 20
    /// The checksums that take their view of the store once the pending checkpoint is written.
    private var checksumsWaiting: [(request: ChecksumRequest, ticket: UInt64)] = []
    private var isIngesting = false
    package var isDiskFull = false
    /// The disk of the node's log, from which large entries are read.
    package var logDisk: SimulatedDisk?

    package var isIdle: Bool { jobs.isEmpty }

    package init(_ store: MemoryStateStore, _ stage: SnapshotStage, seed: UInt64) {
        self.store = store
        self.stage = stage
        random = SeededRandom(seed: seed)
    }

    package func read(_ range: StoreKind, _ keys: [[UInt8]], bytesMax: Int, ticket: UInt64) {
        add(.read(keys.map { [range.rawValue] + $0 }, bytesMax: bytesMax, ticket: ticket))
    }

    package func readEntry(
        at place: LogPlace, into record: LargeRecord, checksum: UInt32, ticket: UInt64
    ) {
        add(
            .tell { [logDisk] host in
                try? logDisk?.read(place, into: record.mutableBytes)
                let isIntact = record.withBytes { Checksum.crc32c($0) } == checksum
                host.completeEntryRead(ticket, isIntact: isIntact)
            })
    }

    package func write(_ checkpoint: Checkpoint) {
        isIngesting = true
        add(.ingest(checkpoint))
    }

    package func computeChecksum(_ request: ChecksumRequest, ticket: UInt64) {
        if isIngesting { return checksumsWaiting.append((request, ticket)) }
        // Scanning at once gives the same result as scanning a snapshot later, without the copy.
        let scan = ChecksumScan(request, view: store)
        while scan.result == nil {
            _ = mustSucceed { () throws(StoreError) in
                try scan.advance(ScanLimits(bytesMax: 1_024, rowsMax: 16))
            }
        }
        add(.checksum(scan.result ?? .unavailable, ticket: ticket))
    }

    /// Flips a bit at the end of every stored row whose value ends with `ending`. Returns whether
    /// there was one.
    package func corruptRows(endingWith ending: [UInt8]) -> Bool {
        var rows: [(key: [UInt8], value: [UInt8])] = []
        store.forEachRow(in: KeyBounds(start: [1], end: nil)) { key, value in
            var changed = value.array
            guard changed.reversed().starts(with: ending.reversed()) else { return }
            changed[changed.count - 1] ^= 1
            rows.append((key.array, changed))
        }
        store.ingest { writer in
            for row in rows { writer.put(row.key.span.bytes, row.value.span.bytes) }
        }
        return !rows.isEmpty
    }

    package func discardState(damagedIn range: RangeID) {
        preconditionFailure("the simulated store is never damaged")
    }

    package func release(_ checkpoint: Checkpoint) {}

    package func compact(_ request: CompactionRequest) {}

    package func install(_ range: RangeID, replacing bounds: KeyBounds?) {
        add(.install(range, bounds))
    }
    package func remove(_ range: RangeID, _ bounds: KeyBounds) { add(.remove(range, bounds)) }
    package func load(_ bounds: KeyBounds) { add(.load(bounds)) }

    private func add(_ job: Job) { jobs.append((step + 1 + random.below(delayMax), job)) }

    /// Runs the jobs that are due and reports their results to the host.
    package func deliver(to host: RangeHost, at step: Int) {
        self.step = step
        guard jobs.contains(where: { $0.step <= step }) else { return }
        let due = jobs.filter { $0.step <= step }
        jobs.removeAll { $0.step <= step }
        for (_, job) in due {
            switch job {
            case .read(let keys, let bytesMax, let ticket):
                host.completeRead(ticket, store.get(keys, bytesMax: bytesMax))
            case .ingest(let checkpoint):
                store.ingest(checkpoint)
                isIngesting = false
                for (request, ticket) in checksumsWaiting {
                    computeChecksum(request, ticket: ticket)
                }
                checksumsWaiting = []
                add(.tell { $0.completeCheckpoint() })
            case .install(let range, let bounds):
                let state = mustSucceed { () throws(StoreError) in
                    try stage.install(range, replacing: bounds)
                }
                add(.tell { $0.completeInstall(range, state) })
            case .remove(let range, let bounds):
                mustSucceed { () throws(StoreError) in try stage.remove(range, bounds) }
                add(.tell { $0.completeRemoval(range) })
            case .load(let bounds):
                host.completeLoad(
                    store.scan(bounds, ScanLimits(bytesMax: 1_024, rowsMax: 16)))
            case .checksum(let result, let ticket): host.completeChecksum(ticket, result)
            case .tell(let tell): tell(host)
            }
        }
    }
}

/// Simulates the snapshot transfer thread, which runs its jobs in order.
package final class SimulatedSnapshotPort: SnapshotPort {
    private let stage: SnapshotStage
    private var jobs: [(step: Int, job: (SnapshotStage, ConsensusMachine) -> Void)] = []
    private var random: SeededRandom
    private var step = 0

    package var isIdle: Bool { jobs.isEmpty }

    package init(_ stage: SnapshotStage, seed: UInt64) {
        self.stage = stage
        random = SeededRandom(seed: seed)
    }

    package func read(_ range: RangeID, number: UInt64, at offset: UInt64) {
        add { stage, consensus in
            consensus.completeRead(
                number,
                mustSucceed { () throws(StoreError) in
                    try stage.read(range, number: number, at: offset)
                })
        }
    }

    package func close(_ number: UInt64) { add { stage, _ in stage.close(number) } }

    package func take(_ part: SnapshotPart, of range: RangeID, number: UInt64, mayGrow: Bool) {
        add { stage, consensus in
            let verdict = mustSucceed { () throws(StoreError) in
                try stage.take(part, of: range, number: number, mayGrow: mayGrow)
            }
            consensus.completeTake(range, number: number, end: part.end, verdict)
        }
    }

    package func drop(_ range: RangeID) { add { stage, _ in stage.drop(range) } }

    private func add(_ job: @escaping (SnapshotStage, ConsensusMachine) -> Void) {
        jobs.append((max(step + 1 + random.below(8), jobs.last?.step ?? 0), job))
    }

    /// Runs the jobs that are due.
    package func work(for consensus: ConsensusMachine, at step: Int) {
        self.step = step
        while let next = jobs.first, next.step <= step {
            jobs.removeFirst()
            next.job(stage, consensus)
        }
    }
}

/// The simulated store never fails.
private func mustSucceed<R>(_ body: () throws(StoreError) -> R) -> R {
    do throws(StoreError) {
        return try body()
    } catch {
        preconditionFailure("the simulated store failed: \(error)")
    }
}

extension MemoryStateStore {
    func ingest(_ checkpoint: Checkpoint) {
        ingest { writer in
            checkpoint.forEachRow { key, value in
                if let value {
                    writer.put(key, RawSpan(_unsafeBytes: value))
                } else {
                    writer.delete(key)
                }
            }
        }
    }

    /// Every row in the bounds, in key order.
    package func forEachRow(
        in bounds: KeyBounds, _ body: (_ key: RawSpan, _ value: RawSpan) -> Void
    ) {
        scan(bounds, ScanLimits(bytesMax: .max, rowsMax: .max)).forEach(body)
    }
}
