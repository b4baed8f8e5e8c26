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

    func stop() { thread.stop() }
}
