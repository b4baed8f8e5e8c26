import Base

/// The thread that reads and writes ranges on their way between nodes, and what it works on.
///
/// Owned by the node's store. Bounded by `SnapshotLimits` and the number of workers: each of them
/// has at most one job under way. What cannot be read or written ends the process, as for all that
/// is stored.
final class SnapshotThread: @unchecked Sendable {
    // Safe to share: only the one thread touches the stage.
    private let stage: SnapshotStage
    private let thread = BlockingPool(threadCount: 1, queueLimit: 1_024)

    init(_ store: any StateStore) { stage = SnapshotStage(store) }

    func run(_ job: @escaping @Sendable (SnapshotStage) throws(StoreError) -> Void) {
        let isTaken = thread.submit { [self] in
            do throws(StoreError) {
                try job(stage)
            } catch {
                endProcess(because: "a snapshot cannot be read or written: \(error)")
            }
        }
        invariant(isTaken, "the snapshot queue is full despite `SnapshotLimits`")
    }

    func stop() { thread.stop() }
}
