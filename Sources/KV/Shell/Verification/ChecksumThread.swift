import Base

/// The thread that computes the checksums of a node's replicas, one at a time and at
/// `VerificationLimits.bytesPerSecond`.
///
/// Owned by the node's store. Its queue is bounded by `VerificationLimits.checksumsMax` per worker.
final class ChecksumThread: Sendable {
    private let thread: BlockingPool
    /// 1 once the node is stopping.
    private let stopping = AtomicCells(count: 1)

    init(workers: Int) {
        thread = BlockingPool(threadCount: 1, queueLimit: workers * VerificationLimits.checksumsMax)
    }

    /// `completion` is called on any thread, unless the node stops first.
    func compute(
        _ request: ChecksumRequest, view: any StateView,
        completion: @escaping @Sendable (ChecksumResult) -> Void
    ) {
        let isTaken = thread.submit { [self] in
            completion(run(ChecksumScan(request, view: view)))
        }
        if !isTaken { completion(.unavailable) }
    }

    private func run(_ scan: ChecksumScan) -> ChecksumResult {
        do throws(StoreError) {
            while stopping.load(0) == 0 {
                let bytes = try scan.advance(VerificationLimits.slice)
                if let result = scan.result { return result }
                BlockingPool.pause(.seconds(1) * bytes / VerificationLimits.bytesPerSecond)
            }
            return .unavailable
        } catch {
            return error.kind == .corruption ? .damaged : .unavailable
        }
    }

    func stop() {
        stopping.publish(0, 1)
        thread.stop()
    }
}
