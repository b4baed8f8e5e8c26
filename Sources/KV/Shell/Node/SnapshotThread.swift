import Base

/// The thread that reads and writes snapshots transferred between nodes, together with its
/// `SnapshotStage`.
///
/// Owned by the node's store. Its queue is bounded by `SnapshotLimits` and the number of workers,
/// since each transfer and each worker has at most one job pending. A failed read or write exits
/// the process, as for all stored data.
final class SnapshotThread: @unchecked Sendable {
    // Safe to share: only the one thread touches the stage.
    private let stage: SnapshotStage
    private let thread = BlockingPool(threadCount: 1, queueLimit: 1_024)
    private let repair: StateRepair
    /// The bytes of the rows that the workers have not loaded yet.
    private let loadingBytes = AtomicCells(count: 1)
    /// 1 once the thread is to stop.
    private let stopping = AtomicCells(count: 1)

    init(_ store: any StateStore, _ repair: StateRepair) {
        stage = SnapshotStage(store)
        self.repair = repair
    }

    func run(_ job: @escaping @Sendable (SnapshotStage) throws(StoreError) -> Void) {
        let isTaken = thread.submit { [self] in
            do throws(StoreError) {
                try job(stage)
            } catch {
                repair.fail("a snapshot cannot be read or written", error)
            }
        }
        invariant(isTaken, "the snapshot queue is full despite `SnapshotLimits`")
    }

    /// Reads rows for a worker, which must call `finishLoading` in its next turn. A machine needs
    /// whole values, so many workers could otherwise each hold a large one.
    func load(_ bounds: KeyBounds, then deliver: @escaping @Sendable (StateRows) -> Void) {
        run { [self] stage throws(StoreError) in
            while loadingBytes.load(0) >= SnapshotLimits.loadingBytesMax {
                if stopping.load(0) != 0 { return }
                BlockingPool.pause(LargeMemory.pollInterval)
            }
            let rows = try stage.rows(in: bounds)
            loadingBytes.add(0, UInt64(rows.bytes.count))
            deliver(rows)
        }
    }

    func finishLoading(_ rows: StateRows) { loadingBytes.subtract(0, UInt64(rows.bytes.count)) }

    func stop() {
        stopping.publish(0, 1)
        thread.stop()
    }
}
