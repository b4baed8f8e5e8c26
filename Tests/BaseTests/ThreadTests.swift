import Base
import Glibc
import Testing

@Suite("Threads")
struct ThreadTests {
    @Test("a pool runs every job that it accepted")
    func runsAll() {
        let done = AtomicCounter()
        let pool = BlockingPool(threadCount: 2, queueLimit: 1_000)
        var taken = 0
        for _ in 0..<500 where pool.submit({ done.cells.add(0, 1) }) { taken += 1 }
        waitUntil { done.cells.load(0) == UInt64(taken) }
        pool.stop()
        #expect(taken == 500)
        #expect(done.cells.load(0) == 500)
    }

    @Test("a pool rejects jobs when its queue is full or it is stopped")
    func refuses() {
        let gate = BlockingGate()
        let pool = BlockingPool(threadCount: 1, queueLimit: 2)
        #expect(pool.submit { gate.waitUntilOpen() })
        waitUntil { pool.waitingCount == 0 }
        #expect(pool.submit {})
        #expect(pool.submit {})
        #expect(!pool.submit {})
        gate.open()
        pool.stop()
        #expect(!pool.submit {})
    }

    @Test("a finished job releases its captures while other jobs are still queued")
    func letsGo() {
        let start = BlockingGate()
        let end = BlockingGate()
        let pool = BlockingPool(threadCount: 1, queueLimit: 10)
        weak var held: AtomicCounter?
        _ = pool.submit { start.waitUntilOpen() }
        waitUntil { pool.waitingCount == 0 }
        do {
            let counter = AtomicCounter()
            held = counter
            _ = pool.submit { counter.cells.add(0, 1) }
        }
        _ = pool.submit { end.waitUntilOpen() }
        _ = pool.submit {}
        #expect(held != nil)
        start.open()
        waitUntil { pool.waitingCount == 1 }
        #expect(held == nil)
        end.open()
        pool.stop()
    }

    @Test("a fair queue serves nested groups in rotation, and displaces from the largest")
    func fairQueue() {
        let queue = FairQueue<String>()
        for name in ["a1", "a2", "a3", "a4"] { queue.append(name, to: ["acme", "a"]) }
        queue.append("b1", to: ["acme", "b"])
        for name in ["z1", "z2"] { queue.append(name, to: ["zeta", "z"]) }
        #expect(queue.displace(for: ["acme", "a"]) == nil)
        #expect(queue.displace(for: ["acme", "b"]) == "a4")
        #expect(queue.displace(for: ["zeta", "z"]) == "a3")
        #expect(queue.displace(for: ["zeta", "z"]) == nil && queue.count == 5)
        #expect(Array(AnyIterator(queue.next)) == ["a1", "z1", "b1", "z2", "a2"])
        for name in ["a", "b"] { queue.append(name, to: ["acme", name]) }
        #expect(queue.displace(for: ["zeta", "z"]) != nil)
        #expect(queue.next() != nil && queue.next() == nil && queue.count == 0)
    }

    @Test("a guarded value loses no concurrent update")
    func guarded() {
        let value = Guarded(0)
        let done = AtomicCounter()
        let pool = BlockingPool(threadCount: 4, queueLimit: 100)
        for _ in 0..<4 {
            _ = pool.submit {
                for _ in 0..<10_000 { value.withLock { $0 += 1 } }
                done.cells.add(0, 1)
            }
        }
        waitUntil { done.cells.load(0) == 4 }
        pool.stop()
        #expect(value.withLock { $0 } == 40_000)
    }

    @Test("compare-and-exchange stores only if the value is the expected one")
    func exchange() {
        let cells = AtomicCells(count: 1)
        var expected: UInt64 = 1
        #expect(!cells.exchange(0, expected: &expected, desired: 9))
        #expect(expected == 0)
        #expect(cells.exchange(0, expected: &expected, desired: 9))
        #expect(cells.load(0) == 9)
    }
}

/// An atomic counter in a class, so that closures can capture it.
private final class AtomicCounter: Sendable {
    let cells = AtomicCells(count: 1)
}

private final class BlockingGate: Sendable {
    private let cells = AtomicCells(count: 1)
    func open() { cells.publish(0, 1) }
    func waitUntilOpen() { waitUntil { cells.acquire(0) == 1 } }
}

/// Yields the processor until the condition is true. Only the test's time limit bounds the wait.
private func waitUntil(_ isTrue: () -> Bool) {
    while !isTrue() { sched_yield() }
}
