import Base
import FoundationEssentials
import Glibc
import Synchronization

/// Runs an action when a termination signal arrives. The action runs on a separate thread, because
/// a signal handler can safely do almost nothing.
///
/// Only one guard can exist at a time. `cancel` restores the previous handlers.
package final class SignalGuard: Sendable {
    /// The handler's end of the socket pair. Stored before the handlers are installed, and read
    /// only by them.
    private static let descriptor = Atomic<Int32>(-1)
    private static let isTaken = Atomic<Bool>(false)

    /// SIG_IGN as a number.
    private static let ignore = 1

    private let signals: [Int32]
    private let saved: [Int32: sigaction]
    private let writeEnd: Int32
    /// Signalled when the thread exits.
    private let finished = Latch()

    /// Returns nil if another guard is active or no file descriptor is available.
    package init?(_ signals: [Int32], _ action: @escaping @Sendable (Int32) -> Void) {
        guard !Self.isTaken.exchange(true, ordering: .acquiringAndReleasing) else { return nil }
        var ends: [Int32] = [-1, -1]
        guard LocalPair.open(&ends) else {
            Self.isTaken.store(false, ordering: .releasing)
            return nil
        }
        self.signals = signals
        writeEnd = ends[1]
        Self.descriptor.store(ends[1], ordering: .releasing)
        var saved: [Int32: sigaction] = [:]
        for number in signals {
            var old = sigaction()
            sigaction(number, nil, &old)
            // Leave ignored signals alone. A program started in the background is set to ignore
            // keyboard signals.
            guard unsafeBitCast(old.__sigaction_handler.sa_handler, to: Int.self) != Self.ignore
            else { continue }
            var new = sigaction()
            new.__sigaction_handler.sa_handler = { SignalGuard.tell($0) }
            sigaction(number, &new, nil)
            saved[number] = old
        }
        self.saved = saved
        let readEnd = ends[0]
        let finished = finished
        let hasStarted = DetachedThread.start(name: "signals") {
            var byte: UInt8 = 0
            while true {
                let count = read(readEnd, &byte, 1)
                if count < 0, errno == EINTR { continue }
                guard count == 1, byte != 0 else { break }
                action(Int32(byte))
            }
            close(readEnd)
            finished.open()
        }
        guard hasStarted else {
            finished.open()
            cancel()
            close(readEnd)
            return nil
        }
    }

    /// Removes the guard. Must not be called from within the action.
    package func cancel() {
        for number in signals {
            guard var old = saved[number] else { continue }
            sigaction(number, &old, nil)
        }
        Self.descriptor.store(-1, ordering: .releasing)
        // Zero is not a signal number, so it tells the thread to exit.
        var byte: UInt8 = 0
        write(writeEnd, &byte, 1)
        finished.wait()
        close(writeEnd)
        Self.isTaken.store(false, ordering: .releasing)
    }

    /// Runs in the signal handler. Makes one system call and preserves errno.
    private static func tell(_ number: Int32) {
        let saved = errno
        var byte = UInt8(truncatingIfNeeded: number)
        let end = descriptor.load(ordering: .acquiring)
        if end >= 0 { write(end, &byte, 1) }
        errno = saved
    }
}
