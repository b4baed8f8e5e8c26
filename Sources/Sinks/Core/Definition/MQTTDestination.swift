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

    init(in sink: DefinitionReader, topics: [String]) throws(DefinitionError) {
        let own = [
            "inbound", "receiveMaximum", "maximumPacketSize", "maximumQoS", "messagesPerSecond",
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
            inbound = nil
        }
        if !remote.mayUseVersion5, !remote.triesBridgeFlag, needsNoLocal {
            throw reader.error(
                "inbound.topics", "overlap the topics that are sent, so messages would come back",
                Self.overlapRemedy)
        }
    }

    /// Whether the bridge may subscribe to what it sends.
    package var needsNoLocal: Bool {
        inbound.map { !shape.keepsTopic || outbound.feeds($0) } ?? false
    }

    /// The message as the remote broker gets it.
    package func outgoing(_ message: SinkMessage) throws(TemplateError) -> SinkMessage {
        var result = try shape.reshape(message)
        result.topic = outbound.translate(result.topic)
        if result.topic != message.topic, let problem = TopicText.problem(name: result.topic) {
            throw TemplateError("the remote topic " + problem)
        }
        return result
    }
}

extension MQTTDestination: DestinationKind {
    static let field = "mqtt"
    var summary: String { remote.address.description }
    var defaultBatch: SinkDefinition.Batch { .init(delay: .zero) }

    func preview(_ message: SinkMessage) throws(TemplateError) -> [JSONText.Member] {
        try outgoing(message).preview
    }
}
