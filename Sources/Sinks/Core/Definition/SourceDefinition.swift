import Policy

/// A validated source. It names secret files, and holds none of their contents.
package struct SourceDefinition: Sendable {
    /// Where the messages come from.
    package indirect enum Origin: Sendable {
        case mqtt(RemoteBroker, BridgedTopics)
        case kafka(KafkaOrigin)

        /// The name of the definition's field.
        package var kind: String {
            switch self {
            case .mqtt: "mqtt"
            case .kafka: "kafka"
            }
        }

        package var addresses: [RemoteAddress] {
            switch self {
            case .mqtt(let remote, _): [remote.address]
            case .kafka(let kafka): kafka.cluster.addresses
            }
        }

        package var summary: String {
            switch self {
            case .mqtt(let remote, _): remote.address.description
            case .kafka(let kafka): kafka.cluster.servers
            }
        }
    }

    package let name: String
    package let tenant: TenantName
    /// The other system's topics or filters.
    package let topics: [String]
    package let deadLetters: SinkDefinition.QueueLimit
    package let condition: Condition?
    package let publish: Republish
    package let origin: Origin
    /// The definition as it was written, without white space.
    package let json: [UInt8]

    package init(name: String, json: [UInt8]) throws(DefinitionError) {
        let reader = try DefinitionReader(
            name: name, json: json,
            fields: ["tenant", "topics", "where", "publish", "deadLetters", "mqtt", "kafka"])
        self.name = name
        self.json = reader.json
        guard !reader.hasAllTenants else {
            throw reader.error("tenant", #"cannot be "*" in a source"#, "name one tenant")
        }
        tenant = try reader.value("tenant", DefinitionReader.name) ?? .standard
        deadLetters = try .init(reader.object("deadLetters", SinkDefinition.QueueLimit.fields))
        condition = try reader.value("where", Condition.init)
        publish = try Republish(reader.object("publish", Republish.fields))
        if try reader.one(of: ["mqtt", "kafka"]) == "kafka" {
            topics = try reader.list("topics", example: "commands", KafkaCluster.name)
            origin = .kafka(try KafkaOrigin(in: reader))
        } else {
            topics = try BridgedTopics.filters(.inbound, of: reader, example: "commands/#")
            let mqtt = try reader.object("mqtt", RemoteBroker.fields + BridgedTopics.fields)
            guard try BridgedTopics(mappingsOf: mqtt, .outbound) == nil else {
                throw mqtt.error(
                    "mappings", "send messages, and a source only receives",
                    "use direction: in, or define a sink")
            }
            origin = .mqtt(try RemoteBroker(mqtt), try BridgedTopics(topics, .inbound, mqtt))
        }
    }

    /// See `SinkDefinition.usesTenantField`.
    package var usesTenantField: Bool {
        condition?.uses(.tenant) == true || publish.templates.contains { $0.uses(.tenant) }
    }

    /// Whether the source reads what an MQTT sink writes, and publishes it where the sink reads.
    package func returnsMessages(of sink: SinkDefinition) -> Bool {
        guard sink.serves(tenant), case .mqtt(let bridge) = sink.destination,
            case .mqtt(let remote, let inbound) = origin
        else { return false }
        return remote.address == bridge.remote.address && publish.keepsTopic
            && bridge.outbound.feeds(inbound) && inbound.feeds(bridge.outbound)
    }
}
