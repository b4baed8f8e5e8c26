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
        case "republish":
            let reader = try sink.object("republish", Republish.fields)
            guard reader["topic"] != nil else {
                throw reader.missing("topic", example: "alerts/${topic}")
            }
            self = .republish(try Republish(reader))
        default:
            let reader = try sink.object("custom", ["name", "options"])
            let name = try reader.required("name", example: "archive", DefinitionReader.name)
            let given = try reader.object("options", nil)
            var options: [String: String] = [:]
            for option in given.names { options[option] = given[option]?.string }
            self = .custom(name: name.text, options: options)
        }
    }

    /// The name of the definition's field.
    package var kind: String {
        switch self {
        case .http: "http"
        case .mqtt: "mqtt"
        case .kafka: "kafka"
        case .postgres: "postgres"
        case .republish: "republish"
        case .custom: "custom"
        }
    }

    /// The destination in a few words, without anything that may be secret.
    package var summary: String {
        switch self {
        case .http(let http): http.origin
        case .mqtt(let bridge): bridge.remote.address.description
        case .kafka(let kafka): "\(kafka.cluster.servers)/\(kafka.topic)"
        case .postgres(let postgres): "\(postgres.address)/\(postgres.database)"
        case .republish: "this cluster"
        case .custom(let name, _): name
        }
    }

    /// Waiting for more messages pays only where a batch is one request. librdkafka divides a batch
    /// into requests itself, so a large one only saves waiting for the last of them.
    var defaultBatch: SinkDefinition.Batch {
        let delay = Duration.milliseconds(10)
        return switch self {
        case .kafka: .init(messages: 10_000, bytes: 2 << 20, delay: delay)
        case .http(let http): .init(delay: http.format == .single ? .zero : delay)
        case .postgres, .custom: .init(delay: delay)
        case .mqtt, .republish: .init(delay: .zero)
        }
    }
}
