import JSONCoding
import Migration
import NodeSetup
import Policy

/// The file of `apus ctl export`: one JSON object on each line, between a first and a last one that
/// show that the file is complete. An edited file may have comments, and any order of lines.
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
    /// A tenant's setting in the exports of 0.8.0 to 0.10.0. All tenants now behave as with false.
    private static let formerSetting = "CompatibleWithRelease6"

    static var start: JSONValue { ["kind": "start", "version": .integer(version)] }
    static var end: JSONValue { ["kind": "end"] }

    /// Checks the whole file, and returns its records of the given kinds.
    static func read(_ bytes: [UInt8], path: String, kinds: Set<RecordKind>) throws(CtlError)
        -> (entries: [Entry], warnings: [String])
    {
        try CtlError.reading { try ForeignFile.refuse(bytes, path: path) }
        let items = try CtlError.reading {
            try JSONRecords.read(withoutComments(bytes), path: path)
        }
        var warnings = try checkFrame(items.map(\.json), path: path)
        var entries: [Entry] = []
        var lineNumbers: [ExportedRecord.Identity: Int] = [:]
        for (line, json) in items where json["kind"] != "start" && json != end {
            do {
                let kind = try ExportedRecord.kind(of: json)
                guard kinds.contains(kind) else { continue }
                let (current, warning) = withoutFormerSetting(json)
                if let warning { warnings.append("\(line.path):\(line.number): \(warning)") }
                let record = try ExportedRecord(kind, current)
                if let first = lineNumbers.updateValue(line.number, forKey: record.identity) {
                    throw CtlError(.usage, "would replace what line \(first) stores; remove one")
                }
                entries.append((line, record))
            } catch {
                let text = (error as? CtlError)?.text ?? "\(error)"
                throw CtlError(.usage, "\(line.path):\(line.number): \(text)")
            }
        }
        return (entries, warnings)
    }

    /// An export is stored data, so an import skips the setting as a data directory does.
    private static func withoutFormerSetting(_ item: JSONValue) -> (JSONValue, warning: String?) {
        guard let settings = item["settings"], let value = settings[formerSetting] else {
            return (item, nil)
        }
        let warning =
            "\(formerSetting) no longer exists, and is skipped; check the tenant's stream readers "
            + "and HTTP sinks as the changelog of 0.11.0 describes"
        return (
            item.setting("settings", to: settings.setting(formerSetting, to: nil)),
            value == .flag(false) ? nil : warning
        )
    }

    /// Empties the lines that begin with `#` or `//`. No string of JSON has a line break, so such a
    /// line is never part of a value.
    private static func withoutComments(_ bytes: [UInt8]) -> [UInt8] {
        var kept: [UInt8] = []
        var rest = TextFile.utf8(bytes)[...]
        while !rest.isEmpty {
            let line = rest.prefix { $0 != 0x0A && $0 != 0x0D }
            let text = line.drop { $0 == 0x20 || $0 == 0x09 }
            if !text.starts(with: "#".utf8), !text.starts(with: "//".utf8) { kept += line }
            kept += rest[line.endIndex...].prefix(1)
            rest = rest[line.endIndex...].dropFirst()
        }
        return kept
    }

    /// Each start needs its end, so that a cut is also noticed in joined files. Returns warnings.
    private static func checkFrame(_ items: [JSONValue], path: String) throws(CtlError) -> [String]
    {
        let starts = items.filter { $0["kind"] == "start" }
        guard !starts.isEmpty else {
            throw CtlError(
                .usage,
                "\(path) does not begin like a file of 'apus ctl export'; for the export of one "
                    + "kind, use its own command, such as 'apus ctl users import'")
        }
        guard !starts.contains(where: { $0["version"]?.text != nil }) else {
            throw CtlError(.usage, "\(path): 'version' must be a number; remove its quotes")
        }
        guard starts.allSatisfy({ $0["version"] == start["version"] }) else {
            throw CtlError(
                .usage,
                "\(path) does not have version \(version); use the release that exported it")
        }
        guard items.count(where: { $0 == end }) >= starts.count else {
            throw CtlError(
                .usage,
                #"\#(path) is incomplete, because the record {"kind":"end"} is missing; "#
                    + "export it again, or add that line if you have removed it")
        }
        guard items.last != end else { return [] }
        return [
            #"\#(path) has records after {"kind":"end"}; move that line to the end, so that an "#
                + "import notices if they are cut off"
        ]
    }
}
