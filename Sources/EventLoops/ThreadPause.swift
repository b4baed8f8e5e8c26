import Base
import CLinux

/// Blocks the calling thread: for the thread that starts a node, never for a loop.
package enum ThreadPause {
    private static let step = Duration.milliseconds(10)

    package static func wait(for span: Duration) { apus_pause(span.nanoseconds) }

    /// Whether the latch has opened within `span`.
    package static func wait(for latch: Latch, within span: Duration) -> Bool {
        let end = System.now + span
        while !latch.hasOpened, System.now < end { wait(for: step) }
        return latch.hasOpened
    }
}
