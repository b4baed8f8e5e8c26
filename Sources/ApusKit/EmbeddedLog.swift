import Base
import EventLoops
import Policy

/// Passes log lines to the host program on a thread of its own, so that a loop never waits for it.
///
/// At most `linesMax` lines are queued. Further lines are dropped and counted.
final class EmbeddedLog: Sendable {
    private static let linesMax = 4_096

    private let level: EventLevel
    private let output: @Sendable (EventLevel, String) -> Void
    private let pool = BlockingPool(threadCount: 1, queueLimit: linesMax)
    private let dropped = Guarded(0)

    init(level: EventLevel, output: (@Sendable (EventLevel, String) -> Void)?) {
        self.level = level
        self.output = output ?? { StandardError.write("\($0) \($1)\n") }
    }

    func write(_ level: EventLevel, _ text: String) {
        guard level >= self.level else { return }
        let isQueued = pool.submit { [self] in
            let count = dropped.withLock { exchange(&$0, with: 0) }
            if count > 0 {
                output(.warning, "\(count) log lines were dropped: the log is too slow")
            }
            output(level, text)
        }
        if !isQueued { dropped.withLock { $0 += 1 } }
    }

    /// Waits for up to one second for the queued lines, and ends the thread.
    func close() {
        let written = Latch()
        if pool.submit({ written.open() }) {
            _ = ThreadPause.wait(for: written, within: .seconds(1))
        }
        pool.abandon()
    }
}
