import NodeSetup

/// A part of a node that runs beside the loops, such as the HTTP listeners or the webhooks.
///
/// ```
///   init -> start -> (the node joins its cluster) -> nodeStarted -> reload ... -> stop
/// ```
/// The initializer reads and checks the service's options and files, and registers its metrics. It
/// opens no port, so that a configuration error aborts the start before anything is visible.
///
/// `NodeAssembly` calls each method for all services in the order of their list, never on a loop.
/// `reload` runs on another thread than the rest, and may overlap with `stop` or follow it.
package protocol NodeService: AnyObject {
    /// What a reload changes, as the log and the API name it.
    var reloadSubject: String { get }

    /// Called before the node waits for its cluster. If it throws, it must leave nothing running,
    /// because `stop` is not called.
    func start() throws(NodeStartError)

    /// Called when the node serves clients.
    func nodeStarted()

    /// Applies a changed configuration. If it throws, the old one must stay in effect.
    func reload(_ configuration: Configuration) throws -> ServiceReload

    /// Called when the loops have stopped, or the node could not start. May block for a bounded
    /// time to finish work.
    func stop()
}

extension NodeService {
    package func nodeStarted() {}
}

/// The result of a service's successful reload.
package enum ServiceReload: Sendable {
    case applied
    /// The configuration turns the service off, so the reload is not reported.
    case unused
}
