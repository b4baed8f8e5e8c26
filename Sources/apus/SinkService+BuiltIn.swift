import Connectors
import NodeRuntime
import NodeSetup
import Queues
import SinkRuntime
import Sinks

extension SinkService {
    /// Runs sinks and sources with the connectors for HTTP, MQTT, Kafka and PostgreSQL.
    convenience init(_ configuration: Configuration, _ assembly: NodeAssembly) {
        self.init(
            SinkEnvironment(
                assembly.adminGateway, assembly.environment, configuration.sinks,
                memoryLimit: { [limits = assembly.options.limits] in limits.current.memory },
                Self.makeConnector))
    }

    private static func makeConnector(
        _ definition: ConnectorDefinition, _ context: ConnectorContext
    )
        throws(ConnectorFailure) -> any Connector
    {
        switch definition {
        case .sink(let sink): return try BuiltInConnectors.sink(sink, context)
        case .source(let source): return try BuiltInConnectors.source(source, context)
        }
    }
}
