import Base

/// A startup barrier that opens when every worker of a node has passed it.
package final class Readiness: Sendable {
    private let passed = AtomicCells(count: 1)
    private let workers: Int
    /// Opens when the barrier is complete or abandoned.
    package let gate: Latch
    /// Opens with the barrier, or earlier if the node should refuse clients with a reason code.
    package let mayListen = Latch()

    package init(workers: Int) {
        self.workers = workers
        gate = Latch()
    }

    /// Called once by each worker.
    package func pass() {
        if passed.add(0, 1) + 1 == UInt64(workers) { open() }
    }

    package var isComplete: Bool { passed.acquire(0) == UInt64(workers) }

    /// Ends the wait although not every worker has passed.
    func abandon() { open() }

    private func open() {
        gate.open()
        mayListen.open()
    }

    package func wait() { gate.wait() }
}
