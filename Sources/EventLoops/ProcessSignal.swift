import Base
import CLinux

/// What an operator asks of the process by signal.
///
/// The main thread calls `block` before any other thread is started, so that all inherit it, and
/// then takes one signal after the other. Nothing runs in a signal handler.
package enum ProcessSignal: Equatable, Sendable {
    /// TERM or INT: drain and end.
    case terminate
    /// HUP: read certificates and files again.
    case reload

    /// From now on signals wait for `next`, on this thread and those that it starts.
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

    /// Waits for the next signal, at most so long; nil if none came.
    package static func next(within span: Duration) -> ProcessSignal? {
        let number = apus_next_signal_within(max(span.nanoseconds, 0))
        if number == SIGHUP { return .reload }
        if number == SIGTERM || number == SIGINT { return .terminate }
        invariant(
            number == -EAGAIN || number == -EINTR, "sigtimedwait: \(System.describe(-number))")
        return nil
    }
}

/// The first thread of the process, which is no loop.
package enum MainThread {
    /// Makes the calling thread like it. A program begins with the processors and the signals of
    /// the thread that executes it, and a loop may have one processor and no signal.
    package static func resemble() { apus_resemble_main_thread() }

    /// A process that has executed /proc/self/exe is called `exe`. Gives it back the name of
    /// `program`, by which monitors and hooks find it. Called on the main thread.
    package static func restoreName(program: String) {
        guard System.text(ofFile: "/proc/self/comm") == "exe\n",
            let name = program.split(separator: "/").last
        else { return }
        // The kernel keeps 15 bytes.
        apus_name_thread(String(decoding: name.utf8.prefix(15), as: UTF8.self))
    }
}
