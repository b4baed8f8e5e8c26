import Base
import EventLoops
import NodeServices

/// Starts asynchronous work on behalf of a loop, and owns the thread that starts it.
enum BackgroundTasks {
    /// Must first be used on a thread that is not a loop; see `start`.
    static let thread = TimerThread(name: "background")

    /// A new task may start a thread, which inherits the CPU affinity of its creator. Loops are
    /// pinned, so the task is created on `thread` instead.
    static func start(_ work: @escaping @Sendable () async -> Void) {
        thread.run { Task { await work() } }
    }

    /// Waits for the whole span, even if the task is cancelled.
    static func pause(_ span: Duration) async {
        await withCheckedContinuation { continuation in
            thread.run(at: Clocks.boot + span) { continuation.resume() }
        }
    }
}
