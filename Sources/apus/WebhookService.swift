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

    init(_ configuration: Configuration, _ assembly: NodeAssembly) throws(NodeStartError) {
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

    /// A webhook begins to work with its first event.
    func start() {}

    func reload(_ configuration: Configuration) throws -> ServiceReload {
        try webhooks.reload(configuration.webhooks)
        return configuration.webhooks.urls.isEmpty ? .unused : .applied
    }

    func stop() { webhooks.stop() }
}
