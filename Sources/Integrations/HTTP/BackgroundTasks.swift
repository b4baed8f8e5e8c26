import NIOCore
import NIOPosix

/// Starts asynchronous work on behalf of a loop, and owns the thread that starts it.
enum BackgroundTasks {
    /// Must first be used on a thread that is not a loop; see `start`.
    static let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)

    /// A new task may start a thread, which inherits the CPU affinity of its creator. Loops are
    /// pinned, so the task is created on the group's thread instead.
    static func start(_ work: @escaping @Sendable () async -> Void) {
        group.next().execute { Task { await work() } }
    }

    static func pause(_ span: Duration) async {
        try? await group.next().scheduleTask(in: TimeAmount(span)) {}.futureResult.get()
    }
}
