import Base
import NodeServices

/// The `ServiceRuntime` of one simulated process. `RigThreads` makes it safe to share.
///
/// A thread cannot be killed, so those of a dead process run to their end. They have no effect,
/// because their gateway is closed, and each of their waits only advances their own clock.
final class RigRuntime: ServiceRuntime, @unchecked Sendable {
    private final class Signals: Wakeup, @unchecked Sendable {
        private let runtime: RigRuntime
        private(set) var count: UInt64 = 0

        init(_ runtime: RigRuntime) { self.runtime = runtime }

        func signal() { count += 1 }

        func wait(after seen: UInt64, until deadline: Instant, orInput: Int32?) {
            runtime.wait(until: deadline) { count != seen }
        }
    }

    let node: Int
    private unowned let rig: Rig
    private let threads: RigThreads
    private var generator: SeededRandom
    private var timeAfterExit: Instant?

    init(_ rig: Rig, node: Int, _ threads: RigThreads, seed: UInt64) {
        self.rig = rig
        self.node = node
        self.threads = threads
        generator = SeededRandom(seed: seed)
    }

    var isAlive: Bool { timeAfterExit == nil }
    var now: Instant { timeAfterExit ?? rig.now }
    var wallTime: WallTime { rig.wallTime(of: node) }

    func recordExit() { timeAfterExit = now }

    func randomNumber() -> UInt64 { generator.next() }

    func start(name: String, _ body: @escaping @Sendable () -> Void) -> Bool {
        isAlive && threads.start(in: self, body)
    }

    func wait(for span: Duration) { wait(until: now + span) { false } }

    func makeWakeup() -> any Wakeup { Signals(self) }

    func reaches(_ address: String, port: UInt16, within span: Duration) -> Bool { true }

    private func wait(until deadline: Instant, or condition: () -> Bool) {
        threads.wait(until: deadline, or: condition)
        timeAfterExit = timeAfterExit.map { $0 + .seconds(1) }
    }
}
