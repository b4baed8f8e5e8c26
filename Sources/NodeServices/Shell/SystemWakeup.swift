import Base
import CLinux
import EventLoops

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

        // If the process had no descriptor left, signals are found by polling.
        let milliseconds = Int32(clamping: (left - 1) / 1_000_000 + 1)
        apus_eventfd_wait(
            descriptor, other ?? -1, descriptor < 0 ? min(milliseconds, 10) : milliseconds)
        state.withLock { $0.isWaiting = false }

    }
}
