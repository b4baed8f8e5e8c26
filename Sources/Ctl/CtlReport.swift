import APIModel
import FoundationEssentials
import JSONCoding

/// The output of a subcommand, as JSON and as human-readable text.
package struct CtlReport {
    let json: JSONValue
    package var text: String
    /// Lines for standard error, besides the `warnings` of the response.
    var notes: [String] = []
    /// Bytes that are written instead of `text`, unchanged and without a line break.
    var raw: [UInt8]?
    /// Whether the command asked for a change that had no effect.
    var isUnchanged = false
    /// Whether the command has written its standard output itself.
    var isPrinted = false
    /// Why the command fails, although it has a result to print.
    var failure: CtlError?

    package init(
        json: JSONValue, text: String, notes: [String] = [], raw: [UInt8]? = nil,
        isUnchanged: Bool = false
    ) {
        self.json = json
        self.text = text
        self.notes = notes
        self.raw = raw
        self.isUnchanged = isUnchanged
    }

    init<Body>(json: JSONView<Body>, text: String, notes: [String] = [], isUnchanged: Bool = false)
    {
        self.init(json: json.json, text: text, notes: notes, isUnchanged: isUnchanged)
    }

    private static let unchangedText = "Nothing was changed."

    /// Reports that the subject, such as "The balancer", is now in a state, or already was.
    static func state(_ subject: String, is state: String, already: Bool, json: JSONValue)
        -> CtlReport
    {
        CtlReport(
            json: json, text: "\(subject) is \(already ? "already " : "")\(state).",
            isUnchanged: already)
    }

    /// Escapes whatever a subcommand has taken from a response without `cell`.
    private var printableText: String {
        text.unicodeScalars.split(separator: "\n", omittingEmptySubsequences: false)
            .map { String($0).printable }.joined(separator: "\n")
    }

    package func write(asJSON: Bool) throws(CtlError) {
        var (text, notes) = (asJSON ? "" : printableText, notes)
        if isUnchanged, asJSON || raw != nil {
            notes.append(Self.unchangedText)
        } else if isUnchanged {
            text += (text.contains("\n") ? "\n" : " ") + Self.unchangedText
        }
        let line = asJSON ? json.printable : Array(text.utf8)
        let bytes = (asJSON ? nil : raw) ?? line + [0x0A]
        do {
            if !isPrinted { try Terminal.write(bytes) }
        } catch {
            if error.isClosedPipe { return }
            throw CtlError(
                .outcomeUnknown, "the request succeeded, but its output cannot be written")
        }
        let warnings = json.warnings.map { "warning: " + $0 }
        for note in warnings + notes { Terminal.printError(note.printable) }
    }

    /// Reports a change whose response has no body.
    static func done(_ outcome: String, _ subject: String) -> CtlReport {
        CtlReport(json: ["outcome": .text(outcome)], text: "\(subject.printable) is \(outcome).")
    }

    /// A column's heading, and the member that it shows.
    package typealias Columns = KeyValuePairs<String, String>

    /// Formats objects as a table with one row each.
    package static func table(_ items: [JSONValue], _ columns: Columns) -> String {
        table([columns.map(\.key)] + items.map { item in columns.map { item.cell($0.value) } })
    }

    static func table<Item: NamedMembers>(
        _ items: [JSONView<Item>], _ columns: JSONView<Item>.Columns
    ) -> String {
        table([columns.map(\.key)] + items.map { item in columns.map { item.cell($0.value) } })
    }

    /// Formats rows of equal length as aligned columns.
    package static func table(_ rows: [[String]]) -> String {
        let widths = (rows.first ?? []).indices.map { column in
            rows.map { $0[column].count }.max() ?? 0
        }
        return rows.map { row -> String in
            let padded = zip(row, widths).dropLast().map { cell, width in
                cell + String(repeating: " ", count: width - cell.count + 2)
            }
            return padded.joined() + (row.last ?? "")
        }.joined(separator: "\n")
    }
}

extension JSONValue {
    /// The encoded value, with an escape for each character that could control a terminal. JSON
    /// itself requires that only below U+0020.
    var printable: [UInt8] {
        let plain = encoded
        guard !plain.isPrintableASCII else { return plain }
        let scalars = String(decoding: plain, as: UTF8.self).unicodeScalars
        return scalars.reduce(into: []) { bytes, scalar in
            guard scalar.value >= 0x7F, !scalar.isPrintable else { return bytes += scalar.utf8 }
            for unit in scalar.utf16 {
                let digits = String(unit, radix: 16)
                bytes += ("\\u" + String(repeating: "0", count: 4 - digits.count) + digits).utf8
            }
        }
    }

    /// Formats a member of an object as a table cell.
    func cell(_ name: String) -> String {
        // The API names its times, which are in milliseconds since 1970, like `expiresAt`.
        if name.hasSuffix("At"), let time = self[name]?.integer { return time.timeText }
        let text = self[name]?.plainText ?? ""
        return text.isEmpty ? "-" : text.printable
    }

    /// This object with one member replaced or added. Nil removes the member.
    func setting(_ name: String, to value: JSONValue?) -> JSONValue {
        let others = (members ?? []).filter { $0.name != name }
        let added = value.map { [JSONMember(name, $0)] } ?? []
        return .object((others + added).sorted { $0.name < $1.name })
    }

    /// Formats the members of an object as one row each.
    func details(without omitted: Set<String> = []) -> String {
        let names = (members ?? []).map(\.name).filter { !omitted.contains($0) && $0 != "warnings" }
        return CtlReport.table(names.map { [$0.printable, cell($0)] })
    }

    /// The member that many responses have besides their result.
    var warnings: [String] { view(ImportedBody.self).warnings ?? [] }

    /// Returns a list member that the response must contain.
    func items(_ name: String) throws(CtlError) -> [JSONValue] {
        guard let list = self[name]?.list else {
            throw CtlError(
                .unavailable, "the response has no list '\(name)'; is this an Apus node?")
        }
        return list
    }

    private var plainText: String {
        switch self {
        case .null: ""
        case .flag(let flag): flag ? "yes" : "no"
        case .text(let text): text
        case .list(let items): items.map(\.plainText).joined(separator: ",")
        case .integer, .decimal, .object: String(decoding: encoded, as: UTF8.self)
        }
    }
}

extension Int {
    /// These milliseconds since 1970 as a date, to the second.
    var timeText: String { Date(timeIntervalSince1970: Double(self / 1_000)).formatted(.iso8601) }
}

extension String? {
    var json: JSONValue? { map(JSONValue.text) }
}

extension String {
    /// The text with control characters escaped, so that a client's names cannot control the
    /// operator's terminal or forge a row.
    package var printable: String {
        guard !Array(utf8).isPrintableASCII else { return self }
        return unicodeScalars.reduce(into: "") { text, scalar in
            text += scalar.isPrintable ? String(scalar) : scalar.escaped(asASCII: true)
        }
    }
}

extension Unicode.Scalar {
    fileprivate var isPrintable: Bool {
        switch properties.generalCategory {
        case .control, .format, .lineSeparator, .paragraphSeparator: false
        default: true  // foreign enum
        }
    }
}
