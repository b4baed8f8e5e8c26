import EventLoops
import Integrations
import NodeRuntime
import NodeServices
import NodeSetup
import Policy

/// Runs the webhooks as a service of the node.
final class WebhookService: NodeService {
    let reloadSubject = "webhooks"
    private let webhooks: Webhooks
    private let saved: SavedWebhookEvents?

    init(_ configuration: Configuration, _ assembly: NodeAssembly) throws(NodeStartError) {
        saved =
            configuration.storage == .disk
            ? SavedWebhookEvents(dataDirectory: configuration.dataDirectory) : nil
        let store = assembly.adminGateway.configuration
        webhooks = try NodeStartError.inConfiguration {
            try Webhooks(
                configuration.webhooks, hub: assembly.options.platformEvents,
                metrics: WebhookMetrics(in: assembly.adminGateway.serviceMetrics),
                clock: { Clocks.boot }, wallTime: assembly.environment.wallTime,
                log: assembly.environment.log,
                // A node that joins a restored cluster learns of the pause only when it is current.
                isPaused: { !store.isCurrent || store.snapshot.pausesWebhooks })
        }
    }

    /// The saved events must wait until the node has locked its data directory.
    func start() {}

    func nodeStarted() { webhooks.start(with: saved) }

    func reload(_ configuration: Configuration) throws -> ServiceReload {
        try webhooks.reload(configuration.webhooks)
        return configuration.webhooks.urls.isEmpty ? .unused : .applied
    }

    func stop() { webhooks.stop() }
}
