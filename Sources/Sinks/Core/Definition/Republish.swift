import MQTT
import Policy

/// Gives a message another topic, payload or retain flag. What is not set stays as it is.
package struct Republish: Sendable {
    static let fields = ["topic", "payload", "retain"]

    private var topic: Template?
    private var payload: Template?
    private var retain: Bool?
    /// Where a sink for all tenants publishes. Any other sink or source stays in its own tenant.
    package private(set) var tenant: TenantName?

    /// Changes nothing.
    package init() {}

    /// The `republish` of a sink.
    init(in sink: DefinitionReader) throws(DefinitionError) {
        let reader = try sink.object("republish", ["tenant"] + Self.fields)
        guard reader["topic"] != nil else {
            let example = sink.hasAllTenants ? "${tenant}/${topic}" : "alerts/${topic}"
            throw reader.missing("topic", example: example)
        }
        try self.init(reader, mixesTenants: sink.hasAllTenants)
        if sink.hasAllTenants {
            tenant = try reader.required("tenant", example: "platform", DefinitionReader.name)
        } else if reader["tenant"] != nil {
            throw reader.error(
                "tenant", "is only for a sink for all tenants", #"remove it, or set tenant: "*""#)
        }
    }

    /// With `mixesTenants`, the messages come from all tenants.
    init(_ reader: DefinitionReader, mixesTenants: Bool = false) throws(DefinitionError) {
        topic = try reader.value("topic") { text throws(DefinitionError) in
            let template = try Template.topic(text)
            if mixesTenants { try template.requireDistinctTenants(in: .topic) }
            return template
        }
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
    var summary: String { tenant.map { "tenant \($0)" } ?? "this cluster" }
    var templates: [Template] { [topic, payload].compactMap { $0 } }
    var defaultBatch: SinkDefinition.Batch { .init(delay: .zero) }

    func preview(_ message: SinkMessage) throws(TemplateError) -> [JSONText.Member] {
        try apply(to: message).preview
    }
}
