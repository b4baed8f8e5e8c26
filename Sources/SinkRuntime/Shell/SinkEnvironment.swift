import Base
import NodeServices
import NodeSetup
import Policy
import Queues
import Sinks

/// What the sinks and sources on one node share. Safe to use from any thread.
package final class SinkEnvironment: Sendable {
    /// Makes a connector without network I/O. Throws if this node lacks its library or a secret.
    package typealias Factory =
        @Sendable (ConnectorDefinition, ConnectorContext) throws(ConnectorFailure) -> any Connector

    let gateway: AdminGateway
    let node: NodeEnvironment
    let stopped = Cancellation()
    private let factory: Factory
    private let options: SinkConfiguration
    /// Returns `limits.memory`, or 0 if it is not known.
    private let memoryLimit: @Sendable () -> Int
    /// The number of partitions that run on this node.
    private let running = AtomicCells(count: 1)

    package init(
        _ gateway: AdminGateway, _ node: NodeEnvironment, _ options: SinkConfiguration,
        memoryLimit: @escaping @Sendable () -> Int = { 0 }, _ factory: @escaping Factory
    ) {
        self.gateway = gateway
        self.node = node
        self.options = options
        self.memoryLimit = memoryLimit
        self.factory = factory
        gateway.configuration.connectorsMax = options.countMax
    }

    var clock: NodeClock { gateway.clock ?? NodeClock(node.wallTime(), at: gateway.runtime.now) }

    var isStopping: Bool {
        stopped.isCancelled || !gateway.connectors.isConnected || gateway.connectors.isDraining
    }

    /// Each running partition's share of `SinkLimits.nodeCreditBytes`.
    var creditShare: Int { SinkLimits.nodeCreditBytes / max(Int(running.load(0)), 1) }

    var readShare: ReadShare {
        ReadShare(memoryLimit: memoryLimit(), partitions: Int(running.load(0)))
    }

    /// How far a partition reads ahead while its destination refuses nothing.
    func readAhead(batchBytes: Int) -> Int {
        min(readShare.window(batchBytes: batchBytes), creditShare)
    }

    func countRunning(_ change: Int) {
        let before = running.add(0, UInt64(truncatingIfNeeded: change))
        invariant(Int(before) + change >= 0, "more partitions have ended than have started")
    }

    func makeConnector(
        _ record: StoredConnector, _ definition: ConnectorDefinition, partition: Int,
        _ channel: NodeChannel
    ) throws(ConnectorFailure) -> any Connector {
        if case .republish(let shape)? = definition.sink?.destination {
            return RepublishConnector(shape, record, channel)
        }
        var context = ConnectorContext(
            cluster: String(record.number, radix: 36), partition: partition,
            secrets: SecretFolder(path: options.secretsDirectory),
            cancellation: channel.cancellation)
        context.kafkaLibrary = options.kafkaLibrary
        context.postgresLibrary = options.postgresLibrary
        return try factory(definition, context)
    }
}
