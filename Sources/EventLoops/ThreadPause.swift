import Base
import CLinux

/// Blocks the calling thread. Intended for the thread that starts a node, and never for a loop.
package enum ThreadPause {
    private static let step = Duration.milliseconds(10)

    package static func wait(for span: Duration) { apus_pause(span.nanoseconds) }

    /// Waits for the latch for at most `span`. Returns whether it opened.
    package static func wait(for latch: Latch, within span: Duration) -> Bool {
        let end = System.now + span
        while !latch.hasOpened, System.now < end { wait(for: step) }
        return latch.hasOpened
    }
}
