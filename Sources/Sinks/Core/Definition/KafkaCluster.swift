/// How a sink or source connects to Kafka.
package struct KafkaCluster: Sendable {
    static let fields = ["servers", "tls", "sasl", "timeout"]

    /// The bootstrap servers, separated by commas.
    package let servers: String

    var addresses: [RemoteAddress] {
        servers.split(separator: ",").compactMap {
            try? RemoteAddress(String($0), defaultPort: 9092)
        }
    }

    package let tls: RemoteTLS?
    package let sasl: (mechanism: String, user: String, password: SecretFolder.File)?
    package let timeout: Duration

    init(_ reader: DefinitionReader) throws(DefinitionError) {
        servers = try reader.list("servers", example: "kafka.example.org:9092", Self.server)
            .joined(separator: ",")
        tls = try RemoteTLS(in: reader)
        timeout = try reader.timeout()
        guard reader["sasl"] != nil else {
            sasl = nil
            return
        }
        let login = try reader.object("sasl", ["mechanism", "user", "passwordFile"])
        guard
            let mechanism = try login.choice(
                "mechanism", ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"])
        else { throw login.missing("mechanism", example: "SCRAM-SHA-512") }
        guard let user = try login.text("user"), !user.isEmpty else {
            throw login.missing("user", example: "apus")
        }
        guard let password = try login.file("passwordFile") else {
            throw login.missing("passwordFile", example: "kafka.secret")
        }
        sasl = (mechanism, user, password)
    }

    /// Returns `text` if it can name a topic or a group.
    static func name(_ text: String) throws(DefinitionError) -> String {
        guard text.isWord(orHas: "._-"), text.utf8.count <= 249, text != ".", text != ".." else {
            throw DefinitionError(
                "is not a valid name in Kafka",
                "use 1 to 249 letters, digits, '.', '_' and '-'")
        }
        return text
    }

    private static func server(_ text: String) throws(DefinitionError) -> String {
        try RemoteAddress(text, defaultPort: 9092).description
    }
}
