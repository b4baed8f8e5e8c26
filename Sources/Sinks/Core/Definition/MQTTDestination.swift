import MQTT

/// The `mqtt` of a sink: a bridge to another broker.
package struct MQTTDestination: Sendable {
    /// How the bridge turns a local message into a remote one.
    private typealias Route = (topics: BridgedTopics, shape: Republish)

    static let overlapRemedy = "use version 5 or bridgeFlag, or separate the topics with prefixes"

    package let remote: RemoteBroker
    let outbound: BridgedTopics
    /// Set for a two-way bridge.
    package let inbound: BridgedTopics?
    private let shape: Republish
    /// One for each entry of `EarlierSelections`, and then that of this definition.
    private var routes: [Route]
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
        shape = try Republish(reader, mixesTenants: sink.hasAllTenants)
        routes = [(outbound, shape)]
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
        let route = route(for: message)
        var result = try route.shape.reshape(message)
        let mapping = route.topics.mapping(for: message.topic)
        guard mapping.canTranslate(result.topic) else {
            throw TemplateError("the topic does not begin with the bridge's localPrefix")
        }
        result.topic = mapping.translate(result.topic)
        result.qos = mapping.qos.map { min($0, message.qos) } ?? .atLeastOnce
        if result.topic != message.topic, let problem = TopicText.problem(name: result.topic) {
            throw TemplateError("the remote topic " + problem)
        }
        return result
    }

    func mappings(for message: SinkMessage) -> [BridgedTopics.Mapping] {
        route(for: message).topics.mappings
    }

    /// Whether this definition would give a message of `old` a remote topic that neither means.
    func misdirectsMessages(of old: MQTTDestination) -> Bool {
        !outbound.continues(old.outbound)
            && !(outbound.translatesAlike(old.outbound) && shape.keepsTopic == old.shape.keepsTopic)
    }

    /// Nil stands for a definition that was no bridge. Templates stay those of this definition,
    /// except that a topic has either a template or prefixes.
    mutating func keepRoutes(of earlier: [MQTTDestination?]) {
        let own: Route = (outbound, shape)
        routes = earlier.map { old in
            guard let old, !own.topics.continues(old.outbound) else { return own }
            let hasSameForm = old.shape.keepsTopic == own.shape.keepsTopic
            return (old.outbound, hasSameForm ? own.shape : own.shape.withTopic(of: old.shape))
        }
        routes.append(own)
    }

    /// A removed filter queues messages until its route is gone, which is after the change. Those
    /// take the newest earlier mappings that have their topic, and so do replayed dead letters.
    private func route(for message: SinkMessage) -> Route {
        let count = message.selection == 0 ? routes.count : Int(message.selection)
        let known = routes.prefix(count)
        guard known.count > 1 else { return routes[0] }
        return known.last { $0.topics.contains(message.topic) } ?? routes[known.count - 1]
    }
}

extension MQTTDestination: DestinationKind {
    static let field = "mqtt"
    var summary: String { remote.address.description }
    var addresses: [RemoteAddress] { [remote.address] }
    var templates: [Template] { shape.templates }
    var defaultBatch: SinkDefinition.Batch { .init(delay: .zero) }

    func preview(_ message: SinkMessage) throws(TemplateError) -> [JSONText.Member] {
        try outgoing(message).preview
    }
}
