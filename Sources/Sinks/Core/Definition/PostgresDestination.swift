/// The `postgres` of a sink.
package struct PostgresDestination: Sendable {
    /// The servers, of which the sink uses one that accepts writes.
    package let addresses: [RemoteAddress]
    package let database: String
    package let user: String
    package let password: SecretFolder.File?
    package let tls: RemoteTLS?
    package let statement: SQLStatement
    /// The quoted name of the table that holds each partition's last sequence number.
    package let progressTable: String?
    package let timeout: Duration

    init(in sink: DefinitionReader) throws(DefinitionError) {
        let reader = try sink.object(
            "postgres",
            [
                "address", "database", "user", "passwordFile", "tls", "table", "columns",
                "statement", "progressTable", "timeout", "forEach",
            ])
        let example = "db.example.org:5432"
        addresses = Array(try reader.list("address", example: example, Self.servers).joined())
        database = try reader.required("database", example: "iot", SQLStatement.name)
        user = try reader.required("user", example: "apus", SQLStatement.name)
        password = try reader.file("passwordFile")
        tls = try RemoteTLS(in: reader, extras: ["serverName"])
        progressTable = try reader.value("progressTable", SQLStatement.table)
        timeout = try reader.timeout()
        let rows = try reader.value("forEach", RowList.init)
        if try reader.one(of: ["table", "statement"]) == "table" {
            statement = try SQLStatement(
                insertingInto: reader.required("table", example: "messages", SQLStatement.table),
                columns: reader.object("columns", nil),
                defaults: SQLStatement.defaultColumns + (sink.hasAllTenants ? ["tenant"] : []),
                rows: rows)
        } else {
            try reader.refuse(["columns"], with: "statement")
            statement = try reader.required("statement", example: "INSERT …") {
                text throws(DefinitionError) in
                try SQLStatement(text, rows: rows)
            }
        }
    }

    /// Commas separate the servers, as in libpq's connection strings.
    private static func servers(_ text: String) throws(DefinitionError) -> [RemoteAddress] {
        var addresses: [RemoteAddress] = []
        for part in text.split(separator: ",", omittingEmptySubsequences: false) {
            let address = addresses.isEmpty ? part : part.drop { $0 == " " }
            addresses.append(try RemoteAddress(String(address), defaultPort: 5432))
        }
        return addresses
    }
}

extension PostgresDestination: DestinationKind {
    static let field = "postgres"
    var summary: String { addresses.map(\.description).joined(separator: ",") + "/\(database)" }
    var templates: [Template] { statement.templates }
    var defaultBatch: SinkDefinition.Batch { .init(delay: Self.batchDelay) }

    func preview(_ message: SinkMessage) throws(TemplateError) -> [JSONText.Member] {
        let rows = try statement.values(for: message).map { row in
            JSONText.object(row.enumerated().map { JSONText.member("$\($0 + 1)", $1) })
        }
        return [
            ("statement", statement.text.quotedForJSON),
            ("parameters", rows.first), ("rows", rows.count == 1 ? nil : JSONText.array(rows)),
        ]
    }
}
