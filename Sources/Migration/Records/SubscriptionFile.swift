import JSONCoding
import NodeSetup
import Policy

/// The subscriptions of a JSON or CSV file, in the form of the import route.
///
/// Only a client itself can join a shared group, and one that finds a session may not subscribe
/// again. All rows of such a client are therefore left out. The caller bounds the file's size.
package struct SubscriptionFile {
    private typealias Entry = (line: TextLine, cells: [(name: String, text: String)])

    /// A title and notes may come before the header.
    private static let headerLineMax = 20

    package private(set) var subscriptions: [JSONValue] = []
    package private(set) var skippedCount = 0
    package private(set) var warnings = FileWarnings()

    package init(_ bytes: [UInt8], path: String, user: String?) throws(PolicyFileError) {
        var rows: [SubscriptionRow] = []
        var ignored = Set([""])
        var users: [ExactName: ExactName] = [:]
        var members: Set<ExactName> = []
        for (line, cells) in try Self.entries(UserFile.text(bytes, path: path), path: path) {
            let row = try SubscriptionRow(cells, line, user: user)
            for (name, _) in cells
            where ignored.insert(name).inserted && SubscriptionRow.Field(heading: name) == nil {
                warnings.add(line.error("\(name.excerpt) is ignored", "rename it if it matters"))
            }
            guard users.updateValue(row.user, forKey: row.client) ?? row.user == row.user else {
                throw line.error("gives the client a second user", "a session has only one")
            }
            if row.isShared, members.insert(row.client).inserted {
                warnings.add(
                    line.error(
                        "\(row.client.text.excerpt) is skipped, because it reads a group or stream",
                        "it must subscribe again when it connects"))
            }
            rows.append(row)
        }
        for row in rows where !members.contains(row.client) { subscriptions.append(try row.json()) }
        skippedCount = rows.count - subscriptions.count
    }

    private static func entries(_ text: [UInt8], path: String) throws(PolicyFileError) -> [Entry] {
        if JSONRecords.recognizes(text) || text.allSatisfy({ $0 <= 0x20 }) {
            return try JSONRecords.read(text, path: path).map { record throws(PolicyFileError) in
                (record.line, try record.json.cells(record.line, keepsNull: false))
            }
        }
        let lines = TextFile.rawLines(text)
        for index in lines.indices.prefix(headerLineMax) {
            for delimiter in CSVReader.delimiters {
                var reader = CSVReader(lines[index...], delimiter: delimiter, path: path)
                let header = (try? reader.next())?.cells.map(\.text.trimmed) ?? []
                if Set(header.compactMap(SubscriptionRow.Field.init)).isSuperset(of: [
                    .client, .filter,
                ]) {
                    return try entries(&reader, header)
                }
            }
        }
        throw PolicyFileError(
            path: path, problem: "is neither JSON nor CSV with a header",
            remedy: "begin it with the line client,user,filter,qos")
    }

    private static func entries(_ reader: inout CSVReader, _ header: [String])
        throws(PolicyFileError) -> [Entry]
    {
        var entries: [Entry] = []
        while let row = try reader.next() {
            let texts = row.cells.map { $0.isQuoted ? $0.text : $0.text.trimmed }
            let isComment = texts[0].hasPrefix("#") && texts.dropFirst().allSatisfy(\.isEmpty)
            if texts == header || isComment { continue }
            guard texts.dropFirst(header.count).allSatisfy(\.isEmpty) else {
                throw row.line.error(
                    "has more values than the header",
                    "put a value with the delimiter in double quotes")
            }
            let cells = zip(header, texts).map { (name: $0, text: $1) }
            for cell in cells where SubscriptionRow.Field(heading: cell.name) != nil {
                try row.line.checkUnquotable(cell.text)
            }
            entries.append((row.line, cells))
        }
        return entries
    }
}
