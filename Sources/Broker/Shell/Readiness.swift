import Base

/// A startup barrier that opens when every worker of a node has passed it.
final class Readiness: Sendable {
    private let passed = AtomicCells(count: 1)
    private let workers: Int
    /// Opens when the barrier is complete or abandoned.
    let gate: Latch
    /// Opens with the barrier, or earlier if the node should refuse clients with a reason code.
    let mayListen = Latch()

    init(workers: Int) {
        self.workers = workers
        gate = Latch()
    }

    /// Called once by each worker.
    func pass() {
        if passed.add(0, 1) + 1 == UInt64(workers) { open() }
    }

    var isComplete: Bool { passed.acquire(0) == UInt64(workers) }

    /// Ends the wait although not every worker has passed.
    func abandon() { open() }

    private func open() {
        gate.open()
        mayListen.open()
    }

    func wait() { gate.wait() }
}
