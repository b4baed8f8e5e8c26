import Base
import Glibc

/// Runs blocking code in a rig: the threads of services, and the scripts of a scenario.
///
/// Invariant: either the rig or exactly one of these threads runs. A thread runs until it waits,
/// and the seed chooses the next one. They therefore share the rig's state without locks.
final class RigThreads: @unchecked Sendable {
    private final class Semaphore {
        private let value = UnsafeMutablePointer<sem_t>.allocate(capacity: 1)

        init() { sem_init(value, 0, 0) }
        deinit { value.deallocate() }

        func signal() { sem_post(value) }
        func wait() { while sem_wait(value) != 0 {} }
    }

    private final class Thread: @unchecked Sendable {
        let turn = Semaphore()
        /// Nil for a script.
        let process: RigRuntime?
        /// Nil once the thread has ended.
        var body: (() -> Void)?
        var deadline = Instant.zero
        var condition: (() -> Bool)?
        /// Until then, the kernel does not schedule the thread.
        var delayedUntil = Instant.zero

        init(_ process: RigRuntime?, _ body: @escaping () -> Void) {
            self.process = process
            self.body = body
        }
    }

    private static let delayMillisecondsMax = 200
    /// A thread that is told to end and waits this often does not heed that.
    private static let lastWaitsMax = 10_000

    /// How often a service's thread is delayed after a wait.
    var delayPercent = 0
    /// Once it is set, no script waits any more, and no thread starts.
    private(set) var isEnding = false
    private var threads: [Thread] = []
    private var current: Thread?
    private let rigTurn = Semaphore()
    private var random: SeededRandom

    init(seed: UInt64) { random = SeededRandom(seed: seed) }

    /// The node whose service is running now.
    var runningNode: Int? { current?.process?.node }

    @discardableResult
    func start(in process: RigRuntime? = nil, _ body: @escaping () -> Void) -> Bool {
        guard !isEnding else { return false }
        let thread = Thread(process, body)
        let hasStarted = DetachedThread.start(name: "rig") { [observer = CoverageMark.observer] in
            thread.turn.wait()
            CoverageMark.observe(with: observer) { thread.body?() }
            thread.body = nil
            self.rigTurn.signal()
        }
        invariant(hasStarted, "the system refuses another thread")
        threads.append(thread)
        return true
    }

    /// Suspends the calling thread for at least one step. The rig evaluates `condition`.
    func wait(until deadline: Instant, or condition: () -> Bool) {
        guard let thread = current else { preconditionFailure("only a rig's thread can wait") }
        withoutActuallyEscaping(condition) { condition in
            thread.deadline = deadline
            thread.condition = condition
            rigTurn.signal()
            thread.turn.wait()
            thread.condition = nil
        }
    }

    /// Gives a turn to each thread whose wait is over. Returns whether there was one.
    func run(now: Instant, paused: Set<Int>) -> Bool {
        var due = threads.filter { thread in
            if let process = thread.process {
                if !process.isAlive { return true }
                if now < thread.delayedUntil || !paused.isEmpty && paused.contains(process.node) {
                    return false
                }
            }
            return now >= thread.deadline || thread.condition?() == true
        }
        guard !due.isEmpty else { return false }
        due.shuffle(using: &random)
        for thread in due {
            resume(thread)
            guard random.chance(percent: delayPercent) else { continue }
            thread.delayedUntil = now + .milliseconds(random.below(Self.delayMillisecondsMax))
        }
        threads.removeAll { $0.body == nil }
        return true
    }

    /// Runs all threads to their end. Every process must have exited.
    func end() {
        isEnding = true
        for _ in 0..<Self.lastWaitsMax where !threads.isEmpty {
            threads.forEach(resume)
            threads.removeAll { $0.body == nil }
        }
        invariant(threads.isEmpty, "\(threads.count) threads do not end with their node")
    }

    private func resume(_ thread: Thread) {
        current = thread
        thread.turn.signal()
        rigTurn.wait()
        current = nil
    }
}
