import APIModel
import CommandLines
import JSONCoding
import Policy

/// `apus ctl sinks`.
struct SinksCommand: ConnectorGroup {
    static let role = StoredConnector.Role.sink
    static let example = """
        This file posts the messages of some topics to a web server:

          name: archive
          topics: [devices/#]
          http:
            url: http://localhost:8080/messages
        """
    static let configuration = CommandConfiguration(
        commandName: "sinks", abstract: "Send messages to HTTP, MQTT, Kafka or PostgreSQL.",
        subcommands: ConnectorCommands<Self>.all + [Test.self, Skip.self])

    /// `apus ctl sinks test`.
    struct Test: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Show what a sink would make of a message. Nothing is sent.")

        @Argument(help: "A stored sink.") var name: String?
        @Option(help: "A file with a definition to try instead.", completion: .file()) var file:
            String?
        @Option(help: "The topic of the message.") var topic: String
        @Option(help: "Its payload.") var payload = ""
        @Option(help: "The client ID of its publisher.") var client: String?
        @Option(help: "A user property as NAME=VALUE. May be repeated.") var property: [String] = []
        @Option(help: "Its tenant, if the sink serves all tenants.") var tenant: String?

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            var entry: DefinitionFile.Entry?
            if let file {
                entry = try DefinitionFile(readText(file), path: file, .sink, name: name).entries
                    .first
            }
            guard let name = entry?.name ?? name else {
                throw CtlError(.usage, "name a stored sink, or give --file")
            }
            let properties = try userProperties(property)
            let body = JSONValue.body(
                SinkSampleBody.self,
                [
                    \.topic: .text(topic), \.payload: .text(payload), \.clientID: client.json,
                    \.userProperties: .list(properties), \.definition: (entry?.text).json,
                ])
            let path = APIPath("sinks", name, "test").with(["tenant": tenant])
            let result = try api.send(.post, path, body: body).view(SinkPreviewBody.self)
            let problem =
                result.error == nil
                ? "The sink would not send the message: \(result.cell(\.reason))."
                : "The message would become a dead letter: \(result.cell(\.error))."
            return CtlReport(json: result, text: result[\.output]?.details() ?? problem)
        }
    }

    /// `apus ctl sinks skip`.
    struct Skip: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Make a dead letter of the message at which a sink is stuck.")

        @Argument var name: String
        @Option(help: "Required if a sink of one tenant has several partitions.") var partition:
            String?
        @Option(help: "Required if the sink serves all tenants.") var tenant: String?

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            let path = APIPath("sinks", name, "skip")
            try api.send(.post, path.with(["partition": partition, "tenant": tenant]))
            return CtlReport(
                json: ["outcome": "discarded"],
                text: "The oldest message of the sink \(name.printable) is now a dead letter.")
        }
    }
}

/// `apus ctl sources`.
struct SourcesCommand: ConnectorGroup {
    static let role = StoredConnector.Role.source
    static let example = """
        This file fetches some topics from another MQTT broker:

          name: weather
          topics: [weather/#]
          mqtt:
            address: localhost:1884
        """
    static let configuration = CommandConfiguration(
        commandName: "sources", abstract: "Publish messages from Kafka or another MQTT broker.",
        subcommands: ConnectorCommands<Self>.all)
}
