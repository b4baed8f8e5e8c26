import Base

/// A startup barrier that opens when every worker of a node has passed it.
final class Readiness: Sendable {
    private let passed = AtomicCells(count: 1)
    private let workers: Int
    private let gate: Latch

    init(workers: Int) {
        self.workers = workers
        gate = Latch()
    }

    /// Called once by each worker.
    func pass() {
        if passed.add(0, 1) + 1 == UInt64(workers) { gate.open() }
    }

    var isComplete: Bool { passed.acquire(0) == UInt64(workers) }

    /// Ends the wait although not every worker has passed.
    func abandon() { gate.open() }

    /// Whether the barrier is complete or abandoned.
    var isOver: Bool { gate.hasOpened }

    func wait() { gate.wait() }
}
