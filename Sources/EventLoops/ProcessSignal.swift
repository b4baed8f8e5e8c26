import Base
import CLinux

/// A request that an operator sends to the process as a signal.
///
/// The main thread calls `block` before it starts any other thread, so that all threads inherit the
/// signal mask. It then receives signals one at a time with `next`. No code runs in a signal
/// handler.
package enum ProcessSignal: Equatable, Sendable {
    /// SIGTERM or SIGINT: drain and exit.
    case terminate
    /// SIGHUP: reload certificates and files.
    case reload

    /// Blocks the signals on this thread and the threads that it starts, so that they stay pending
    /// until `next` is called.
    package static func block() {
        let result = apus_block_signals()
        invariant(result == 0, "pthread_sigmask: \(System.describe(-result))")
        apus_ignore_broken_pipes()
    }

    /// Waits for the next signal.
    package static func next() -> ProcessSignal {
        while true {
            let number = apus_next_signal()
            if number == SIGHUP { return .reload }
            if number == SIGTERM || number == SIGINT { return .terminate }
            invariant(number >= 0, "sigwait: \(System.describe(-number))")
        }
    }

    /// Waits at most `span` for the next signal. Returns nil if none arrived.
    package static func next(within span: Duration) -> ProcessSignal? {
        let number = apus_next_signal_within(max(span.nanoseconds, 0))
        if number == SIGHUP { return .reload }
        if number == SIGTERM || number == SIGINT { return .terminate }
        invariant(
            number == -EAGAIN || number == -EINTR, "sigtimedwait: \(System.describe(-number))")
        return nil
    }
}

/// The process's main thread, which does not run a loop.
package enum MainThread {
    /// Gives the calling thread the main thread's CPU affinity and signal mask. An executed program
    /// inherits both from the thread that executes it, and a loop's thread may be pinned to one
    /// processor and have all signals blocked.
    package static func adoptSettings() { apus_resemble_main_thread() }

    /// Whether the process has executed /proc/self/exe under the name `program`. Call this before
    /// `restoreName`.
    package static func hasExecutedItself(program: String) -> Bool {
        System.text(ofFile: "/proc/self/comm") == "exe\n"
            && program.split(separator: "/").last != "exe"
    }

    /// Restores the process name to that of `program`, by which monitors and hooks find the
    /// process. After executing /proc/self/exe, the process would otherwise be named `exe`. Call
    /// this on the main thread.
    package static func restoreName(program: String) {
        guard hasExecutedItself(program: program),
            let name = program.split(separator: "/").last
        else { return }
        // The kernel limits the name to 15 bytes.
        apus_name_thread(String(decoding: name.utf8.prefix(15), as: UTF8.self))
    }
}
