/// A statement for PostgreSQL. Its text is fixed, and every value is a bound parameter.
package struct SQLStatement: Sendable {
    static let defaultColumns = ["id", "topic", "time", "payload"]

    /// With `$1`, `$2` and so on.
    package private(set) var text = ""
    private var parameters: [Template] = []
    private let rows: RowList?

    /// Makes a parameter of each placeholder.
    init(_ source: String, rows: RowList?) throws(DefinitionError) {
        self.rows = rows
        let template = try Template(source, allowsItems: rows != nil)
        guard !template.isConstant else {
            throw DefinitionError(
                "has no placeholder", "write it like INSERT INTO t VALUES (${topic}, ${payload})")
        }
        for placeholder in template.placeholders {
            guard !Self.endsInQuoteOrComment(placeholder.prefix[...]) else {
                throw DefinitionError(
                    "has \(placeholder.source) in quotes or in a comment",
                    "write it without quotes, because it becomes a bound parameter")
            }
            parameters.append(Template(only: placeholder))
            text += String(lossy: placeholder.prefix) + "$\(parameters.count)"
        }
        text += String(lossy: template.suffix)
    }

    /// Without `columns`, each of the `defaults` gets the message's field of the same name.
    init(
        insertingInto table: String, columns: DefinitionReader, defaults: [String], rows: RowList?
    ) throws(DefinitionError) {
        self.rows = rows
        for name in columns.names {
            parameters.append(
                try columns.required(name, example: "${payload}") { text throws(DefinitionError) in
                    try Template(text, allowsItems: rows != nil).asPayload()
                })
            guard (try? Self.name(name)) != nil else {
                throw columns.error(name, "is not the name of a column", "use 1 to 63 bytes")
            }
        }
        let names = parameters.isEmpty ? defaults : columns.names
        if parameters.isEmpty {
            for name in names { parameters.append(try Template("${\(name)}")) }
        }
        let list = names.map(Self.quoted).joined(separator: ", ")
        let values = names.indices.map { "$\($0 + 1)" }.joined(separator: ", ")
        text = "INSERT INTO \(table) (\(list)) VALUES (\(values))"
    }

    package var parameterCount: Int { parameters.count }
    var templates: [Template] { parameters + [rows?.template].compactMap { $0 } }

    /// The text that inserts several rows at once. Nil unless this is a plain INSERT of its
    /// parameters, because another statement may depend on the rows before it.
    package func text(rows: Int) -> String? {
        func tuple(_ row: Int) -> String {
            let numbers = parameters.indices.map { "$\(row * parameters.count + $0 + 1)" }
            return "(" + numbers.joined(separator: ",") + ")"
        }
        let dense = String(lossy: text.utf8.filter { !$0.isBlank && $0.scalar != ";" }).lowercased()
        guard dense.hasPrefix("insertinto"), !dense.contains("select"),
            let clause = ["", " on conflict do nothing"].first(where: {
                dense.hasSuffix("values" + tuple(0) + $0.filter { $0 != " " })
            }), let start = text.utf8.lastIndex(of: UInt8(ascii: "("))
        else { return nil }
        let tuples = (0..<rows).map(tuple).joined(separator: ",")
        return String(lossy: text.utf8[..<start]) + tuples + clause
    }

    /// The parameters for each row of a message. Nil stands for NULL.
    package func values(for message: SinkMessage) throws(TemplateError) -> [[[UInt8]?]] {
        var fields = MessageFields(message)
        var result: [[[UInt8]?]] = []
        var bytes = 0
        try fields.forEachRow(of: rows) { fields throws(TemplateError) in
            let row = try parameters.map { parameter throws(TemplateError) in
                let value = try parameter.renderNullable(&fields)
                bytes += value?.count ?? 0
                guard bytes <= Template.outputBytesMax else {
                    throw TemplateError("the row is larger than \(Template.outputBytesMax) bytes")
                }
                return value
            }
            result.append(row)
        }
        return result
    }

    static func name(_ text: String) throws(DefinitionError) -> String {
        guard (1...63).contains(text.utf8.count), !text.utf8.contains(0), !text.contains("${")
        else {
            throw DefinitionError("is not a valid name", "use 1 to 63 bytes, without placeholders")
        }
        return text
    }

    /// Quotes `table` or `schema.table`.
    static func table(_ text: String) throws(DefinitionError) -> String {
        try text.split(separator: ".", maxSplits: 1, omittingEmptySubsequences: false)
            .map(String.init).map(name).map(quoted).joined(separator: ".")
    }

    private static func quoted(_ name: String) -> String {
        "\"" + String(lossy: name.utf8.flatMap { $0.scalar == "\"" ? [$0, $0] : [$0] }) + "\""
    }

    /// Finds the usual mistakes early. The server finds the others, when it counts the parameters.
    private static func endsInQuoteOrComment(_ text: ArraySlice<UInt8>) -> Bool {
        let pairs = [("'", "'"), ("\"", "\""), ("--", "\n"), ("/*", "*/"), ("$$", "$$")]
        var rest = text
        while !rest.isEmpty {
            guard let (open, close) = pairs.first(where: { rest.starts(with: $0.0.utf8) }) else {
                rest.removeFirst()
                continue
            }
            guard let end = rest.dropFirst(open.count).firstRange(of: close.utf8) else {
                return true
            }
            rest = rest[end.upperBound...]
        }
        return false
    }
}
