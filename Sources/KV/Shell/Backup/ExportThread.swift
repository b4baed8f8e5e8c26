import Base

/// The thread that reads the state store for backups, together with its `StateExports`.
///
/// Owned by the node's store. Its queue is bounded by `BackupLimits.jobsMax`.
package final class ExportThread: @unchecked Sendable {
    // Safe to share: only the one thread touches the exports.
    private let exports: StateExports
    private let thread = BlockingPool(threadCount: 1, queueLimit: BackupLimits.jobsMax)
    /// The number of open exports after the last job.
    private let openCount = AtomicCells(count: 1)
    private let now: @Sendable () -> Instant

    init(_ store: any StateStore, now: @escaping @Sendable () -> Instant) {
        exports = StateExports(store)
        self.now = now
    }

    /// Queues a job. Returns false if the queue is full.
    package func run(_ job: @escaping @Sendable (StateExports, Instant) -> Void) -> Bool {
        thread.submit { [self] in
            job(exports, now())
            openCount.publish(0, UInt64(exports.count))
        }
    }

    /// Closes abandoned exports. Call it about once a second, from any thread.
    package func closeIdle() {
        if openCount.load(0) > 0 { _ = run { $0.closeIdle(now: $1) } }
    }

    func stop() { thread.stop() }
}
