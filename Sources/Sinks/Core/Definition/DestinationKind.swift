/// What each kind of destination says about itself.
protocol DestinationKind {
    /// The name of the definition's field.
    static var field: String { get }
    /// The destination in a few words, without anything that may be secret.
    var summary: String { get }
    /// Waiting for more messages pays only where a batch is one request.
    var defaultBatch: SinkDefinition.Batch { get }
    /// Where a node connects to.
    var addresses: [RemoteAddress] { get }
    /// A risk of the definition that does not forbid it.
    var warning: String? { get }
    /// All that the definition has for this destination.
    var templates: [Template] { get }
    /// Whether a sink for all tenants sends the tenant without any template that names it.
    var addsTenant: Bool { get }

    /// What would be sent for a message.
    func preview(_ message: SinkMessage) throws(TemplateError) -> [JSONText.Member]
}

extension DestinationKind {
    static var batchDelay: Duration { .milliseconds(10) }
    var addresses: [RemoteAddress] { [] }
    var warning: String? { nil }
    var addsTenant: Bool { false }
}

extension SinkMessage {
    var preview: [JSONText.Member] {
        [
            JSONText.member("topic", topic), JSONText.member("payload", payload),
            ("retain", "\(retain)"),
        ]
    }
}
