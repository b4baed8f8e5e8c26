/// Where a sink sends its messages.
package indirect enum SinkDestination: Sendable {
    case http(HTTPDestination)
    case mqtt(MQTTDestination)
    case kafka(KafkaDestination)
    case postgres(PostgresDestination)
    case republish(Republish)
    /// A connector of the program that embeds the node.
    case custom(name: String, options: [String: String])

    static let kinds = ["http", "mqtt", "kafka", "postgres", "republish", "custom"]

    init(_ sink: DefinitionReader, topics: [String]) throws(DefinitionError) {
        switch try sink.one(of: Self.kinds) {
        case "http": self = .http(try HTTPDestination(in: sink))
        case "mqtt": self = .mqtt(try MQTTDestination(in: sink, topics: topics))
        case "kafka": self = .kafka(try KafkaDestination(in: sink))
        case "postgres": self = .postgres(try PostgresDestination(in: sink))
        case "republish": self = .republish(try Republish(in: sink))
        default:
            let reader = try sink.object("custom", ["name", "options"])
            let name = try reader.required("name", example: "archive", DefinitionReader.name)
            let given = try reader.object("options", nil)
            var options: [String: String] = [:]
            for option in given.names { options[option] = given[option]?.string }
            self = .custom(name: name.text, options: options)
        }
    }

    var described: any DestinationKind {
        switch self {
        case .http(let http): http
        case .mqtt(let bridge): bridge
        case .kafka(let kafka): kafka
        case .postgres(let postgres): postgres
        case .republish(let republish): republish
        case .custom(let name, _): CustomDestination(summary: name)
        }
    }

    package var kind: String { type(of: described).field }
    package var summary: String { described.summary }
    package var addresses: [RemoteAddress] { described.addresses }
    var defaultBatch: SinkDefinition.Batch { described.defaultBatch }
}

private struct CustomDestination: DestinationKind {
    static let field = "custom"
    let summary: String
    var templates: [Template] { [] }
    var addsTenant: Bool { true }
    var defaultBatch: SinkDefinition.Batch { .init(delay: Self.batchDelay) }

    func preview(_ message: SinkMessage) -> [JSONText.Member] { message.preview }
}
