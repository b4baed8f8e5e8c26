import Hummingbird
import Logging

/// What Hummingbird's router passes to a route together with the request.
struct AdminContext: RequestContext {
    struct Source: RequestContextSource {
        let target: RequestTarget
        let origin: RequestOrigin
        let client: AdminClient
        /// Ties a request that waits for a reply to its connection.
        let park: @Sendable (WaitingRequest) -> Void

        var logger: Logger { .silent }
    }

    var coreContext: CoreRequestContextStorage
    let source: Source

    init(source: Source) {
        coreContext = CoreRequestContextStorage(source: source)
        self.source = source
    }
}

extension Logger {
    /// Hummingbird's own log lines are not written. Apus logs refusals and changes itself.
    static let silent = Logger(label: "admin") { _ in SwiftLogNoOpLogHandler() }
}
