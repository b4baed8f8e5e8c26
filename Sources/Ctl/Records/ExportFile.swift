import JSONCoding
import Migration
import Policy

/// The file of `apus ctl export`: one JSON object on each line, between a first and a last one that
/// show that the file is complete.
///
/// ```
///   {"kind":"start","version":1}
///   {"kind":"tenants","name":"acme","settings":{"TotalConnections":100}}
///   {"kind":"end"}
/// ```
enum ExportFile {
    /// A record, and its place for error messages.
    typealias Entry = (line: TextLine, record: ExportedRecord)

    private static let version = 1

    static var start: JSONValue { ["kind": "start", "version": .integer(version)] }
    static var end: JSONValue { ["kind": "end"] }

    /// Checks the whole file, and returns its records of the given kinds.
    static func read(_ bytes: [UInt8], path: String, kinds: Set<RecordKind>) throws(CtlError)
        -> [Entry]
    {
        let items = try CtlError.reading { try JSONRecords.read(bytes, path: path) }
        try checkFrame(first: items.first?.json, last: items.last?.json, path: path)
        var entries: [Entry] = []
        var lineNumbers: [ExportedRecord.Identity: Int] = [:]
        for (line, json) in items.dropFirst().dropLast() {
            do {
                let kind = try ExportedRecord.kind(of: json)
                guard kinds.contains(kind) else { continue }
                let record = try ExportedRecord(kind, json)
                if let first = lineNumbers.updateValue(line.number, forKey: record.identity) {
                    throw CtlError(.usage, "would replace what line \(first) stores; remove one")
                }
                entries.append((line, record))
            } catch {
                let text = (error as? CtlError)?.text ?? "\(error)"
                throw CtlError(.usage, "\(line.path):\(line.number): \(text)")
            }
        }
        return entries
    }

    private static func checkFrame(first: JSONValue?, last: JSONValue?, path: String)
        throws(CtlError)
    {
        guard let first, first["kind"] == start["kind"] else {
            throw CtlError(
                .usage,
                "\(path) does not begin like a file of 'apus ctl export'; for the export of one "
                    + "kind, use its own command, such as 'apus ctl users import'")
        }
        guard first["version"] == start["version"] else {
            throw CtlError(
                .usage,
                "\(path) does not have version \(version); use the release that exported it")
        }
        guard last == end else {
            throw CtlError(
                .usage,
                #"\#(path) is incomplete, because its last record is not {"kind":"end"}; "#
                    + "export it again")
        }
    }
}
