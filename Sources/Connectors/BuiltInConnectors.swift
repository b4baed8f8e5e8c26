import Glibc
import Sinks

/// Creates the connectors of the `apus` program. Creating one uses no network. It fails if this
/// node lacks a library or a secret, so that another node can take the work.
package enum BuiltInConnectors {
    /// Removes the environment variables that would change what a sink writes. Call this before any
    /// thread starts.
    package static func prepareProcess() {
        for name in PostgresLogin.settingVariables { unsetenv(name) }
    }

    package static func sink(
        _ definition: SinkDefinition, _ context: ConnectorContext
    ) throws(ConnectorFailure) -> any SinkConnector {
        switch definition.destination {
        case .http(let http): return try HTTPSink(http, context)
        case .kafka(let kafka): return try KafkaSink(kafka, name: definition.name, context)
        case .postgres(let postgres):
            return try PostgresSink(postgres, name: definition.name, context)
        case .mqtt(let bridge):
            let name = bridge.remote.clientID ?? context.remoteName(definition.name)
            let session = try RemoteSession(
                bridge.remote,
                clientID: definition.partitions > 1 ? "\(name)-\(context.partition)" : name,
                filters: bridge.inbound?.mappings ?? [], needsNoLocal: bridge.needsNoLocal, context)
            let sink = MQTTSink(bridge, session)
            guard let inbound = bridge.inbound else { return sink }
            return TwoWayBridge(
                sink,
                MQTTSource(inbound, into: definition.tenant, if: nil, as: Republish(), session))
        case .republish, .custom:
            throw ConnectorFailure(
                .configuration,
                "this program has no connector \(definition.destination.summary); a program that "
                    + "embeds Apus must provide it")
        }
    }

    package static func source(
        _ definition: SourceDefinition, _ context: ConnectorContext
    ) throws(ConnectorFailure) -> any SourceConnector {
        switch definition.origin {
        case .kafka(let kafka): return try KafkaSource(definition, kafka, context)
        case .mqtt(let remote, let topics):
            let session = try RemoteSession(
                remote, clientID: remote.clientID ?? context.remoteName(definition.name),
                filters: topics.mappings, needsNoLocal: false, context)
            return MQTTSource(
                topics, into: definition.tenant, if: definition.condition, as: definition.publish,
                session)
        }
    }
}
