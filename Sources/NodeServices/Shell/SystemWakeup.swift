import Base
import CLinux
import EventLoops
import Glibc

/// The `Wakeup` of a real process. A signal costs a system call only if the thread is waiting.
package final class SystemWakeup: Wakeup {
    private let descriptor = apus_eventfd()
    private let state = Guarded((count: UInt64(0), isWaiting: false))

    package init() {}

    deinit { if descriptor >= 0 { _ = apus_close(descriptor) } }

    package var count: UInt64 { state.withLock { $0.count } }

    package func signal() {
        let wasWaiting = state.withLock { state in
            state.count &+= 1
            return exchange(&state.isWaiting, with: false)
        }
        if wasWaiting, descriptor >= 0 { _ = apus_eventfd_signal(descriptor) }
    }

    package func wait(after seen: UInt64, until deadline: Instant, orInput other: Int32?) {
        let left = deadline.nanoseconds(since: EventLoop.clock)
        let waits = state.withLock { state in
            state.isWaiting = state.count == seen && left > 0
            return state.isWaiting
        }
        guard waits else { return }
        var entries = [descriptor, other ?? -1].map {
            pollfd(fd: $0, events: Int16(POLLIN), revents: 0)
        }
        // If the process had no descriptor left, signals are found by polling.
        let milliseconds = Int32(clamping: (left - 1) / 1_000_000 + 1)
        _ = poll(&entries, 2, descriptor < 0 ? min(milliseconds, 10) : milliseconds)
        state.withLock { $0.isWaiting = false }
        var signals: UInt64 = 0
        if entries[0].revents != 0 { _ = read(descriptor, &signals, 8) }
    }
}
