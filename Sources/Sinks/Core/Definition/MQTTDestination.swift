import MQTT

/// The `mqtt` of a sink: a bridge to another broker.
package struct MQTTDestination: Sendable {
    static let overlapRemedy = "use version 5 or bridgeFlag, or separate the topics with prefixes"

    package let remote: RemoteBroker
    let outbound: BridgedTopics
    /// Set for a two-way bridge.
    package let inbound: BridgedTopics?
    private let shape: Republish
    /// The remote broker's limits. Lower ones in its CONNACK take precedence.
    package let receiveMaximum: Int?
    package let maximumPacketSize: Int
    package let maximumQoS: QoS
    package let messagesPerSecond: Int?
    /// Whether the retained messages are sent again when the remote broker has no session.
    package let resendsRetained: Bool
    /// With `mappings`, the bridge accepts its own messages from a broker that cannot hold them
    /// back.
    private let allowsEcho: Bool

    init(in sink: DefinitionReader, topics: [String]) throws(DefinitionError) {
        let own = [
            "inbound", "receiveMaximum", "maximumPacketSize", "maximumQoS", "messagesPerSecond",
            "resendRetained",
        ]
        let reader = try sink.object(
            "mqtt", RemoteBroker.fields + BridgedTopics.fields + Republish.fields + own)
        if reader["topic"] != nil { try reader.refuse(BridgedTopics.fields, with: "topic") }
        remote = try RemoteBroker(reader)
        outbound = try BridgedTopics(topics, .outbound, reader)
        shape = try Republish(reader)
        receiveMaximum = try reader.number("receiveMaximum", in: 1...65_535)
        maximumPacketSize = try reader.size("maximumPacketSize", in: 16...(256 << 20)) ?? 256 << 20
        maximumQoS = try reader.number("maximumQoS", in: 0...2) == 0 ? .atMostOnce : .atLeastOnce
        messagesPerSecond = try reader.number("messagesPerSecond", in: 1...1_000_000)
        if reader["inbound"] != nil {
            let back = try reader.object("inbound", ["topics"] + BridgedTopics.fields)
            let filters = try back.list("topics", example: "commands/#", TopicText.filter)
            inbound = try BridgedTopics(filters, .inbound, back)
        } else {
            inbound = try BridgedTopics(mappingsOf: reader, .inbound)
        }
        resendsRetained = try reader.flag("resendRetained") ?? false
        allowsEcho = reader["mappings"] != nil && !remote.triesBridgeFlag
        if !remote.mayUseVersion5, !remote.triesBridgeFlag, needsNoLocal {
            throw reader.error(
                "inbound.topics", "overlap the topics that are sent, so messages would come back",
                Self.overlapRemedy)
        }
    }

    /// Whether the bridge may subscribe to what it sends.
    package var needsNoLocal: Bool {
        !allowsEcho && inbound.map { !shape.keepsTopic || outbound.feeds($0) } ?? false
    }

    /// Whether no template changes the topic or the payload.
    package var keepsMessages: Bool { shape.keepsTopic && shape.keepsPayload }

    /// The message as the remote broker gets it.
    package func outgoing(_ message: SinkMessage) throws(TemplateError) -> SinkMessage {
        var result = try shape.reshape(message)
        let mapping = outbound.mapping(for: message.topic)
        result.topic = mapping.translate(result.topic)
        result.qos = mapping.qos.map { min($0, message.qos) } ?? .atLeastOnce
        if result.topic != message.topic, let problem = TopicText.problem(name: result.topic) {
            throw TemplateError("the remote topic " + problem)
        }
        return result
    }
}

extension MQTTDestination: DestinationKind {
    static let field = "mqtt"
    var summary: String { remote.address.description }
    var addresses: [RemoteAddress] { [remote.address] }
    var defaultBatch: SinkDefinition.Batch { .init(delay: .zero) }

    func preview(_ message: SinkMessage) throws(TemplateError) -> [JSONText.Member] {
        try outgoing(message).preview
    }
}
