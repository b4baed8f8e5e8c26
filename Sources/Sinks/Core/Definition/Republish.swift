import MQTT

/// Gives a message another topic, payload or retain flag. What is not set stays as it is.
package struct Republish: Sendable {
    static let fields = ["topic", "payload", "retain"]

    private var topic: Template?
    private var payload: Template?
    private var retain: Bool?

    /// Changes nothing.
    package init() {}

    init(_ reader: DefinitionReader) throws(DefinitionError) {
        topic = try reader.value("topic", Template.topic)
        payload = try reader.value("payload", Template.payload)
        retain = try reader.flag("retain")
    }

    var keepsTopic: Bool { topic == nil }
    package var keepsPayload: Bool { payload == nil }

    func withTopic(of other: Republish) -> Republish {
        var result = self
        result.topic = other.topic
        return result
    }

    /// The result has a topic that a client may publish to.
    package func apply(to message: SinkMessage) throws(TemplateError) -> SinkMessage {
        let result = try reshape(message)
        if let problem = TopicText.problem(publishingTo: result.topic) {
            throw TemplateError("the resulting topic " + problem)
        }
        return result
    }

    /// Does not check the resulting topic.
    func reshape(_ message: SinkMessage) throws(TemplateError) -> SinkMessage {
        var result = message
        if let retain { result.retain = retain }
        if topic == nil, payload == nil { return result }
        var fields = MessageFields(message)
        if let topic { result.topic = try topic.render(&fields) }
        if let payload { result.replacePayload(with: try payload.render(&fields)) }
        if payload != nil { try fields.checkResult() }
        return result
    }
}

extension Republish: DestinationKind {
    static let field = "republish"
    var summary: String { "this cluster" }
    var defaultBatch: SinkDefinition.Batch { .init(delay: .zero) }

    func preview(_ message: SinkMessage) throws(TemplateError) -> [JSONText.Member] {
        try apply(to: message).preview
    }
}
