import Base
import EventLoops

/// Runs the handlers of one listener on Swift's thread pool, and brings their responses back to its
/// loop. Shared by those threads. It holds at most one response for each request in progress.
final class HandlerTasks: Sendable {
    typealias Finished = (connection: ConnectionID, response: APIResponse)

    private let loop: LoopHandle
    private let finished = Guarded<[Finished]>([])

    init(reportingTo loop: LoopHandle) { self.loop = loop }

    func start(_ call: RouteCall, for connection: ConnectionID, at now: Instant) {
        Task {
            let response = await call.run(from: now)
            let isFirst = finished.withLock { finished in
                finished.append((connection, response))
                return finished.count == 1
            }
            // The mail only wakes the loop, because a response may exceed the limit on mail.
            if isFirst { _ = loop.post([]) }
        }
    }

    func takeFinished() -> [Finished] { finished.withLock { exchange(&$0, with: []) } }
}
