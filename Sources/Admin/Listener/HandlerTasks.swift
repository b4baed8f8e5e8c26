import Base
import EventLoops

/// Runs the handlers of one listener on Swift's thread pool, and brings their responses back to its
/// loop. Shared by those threads. It holds at most one response for each request in progress.
final class HandlerTasks: Sendable {
    typealias Finished = (connection: ConnectionID, response: APIResponse)

    private struct State {
        var queuedCount = 0
        var finished: [Finished] = []
    }

    private let loop: LoopHandle
    private let state = Guarded(State())

    init(reportingTo loop: LoopHandle) { self.loop = loop }

    /// The tasks that wait for a thread.
    var queuedCount: Int { state.withLock { $0.queuedCount } }

    func start(_ call: RouteCall, for connection: ConnectionID, at now: Instant) {
        state.withLock { $0.queuedCount += 1 }
        Task {
            state.withLock { $0.queuedCount -= 1 }
            let response = await call.run(from: now)
            let isFirst = state.withLock { state in
                state.finished.append((connection, response))
                return state.finished.count == 1
            }
            // The mail only wakes the loop, because a response may exceed the limit on mail.
            if isFirst { _ = loop.post([]) }
        }
    }

    func takeFinished() -> [Finished] { state.withLock { exchange(&$0.finished, with: []) } }
}
