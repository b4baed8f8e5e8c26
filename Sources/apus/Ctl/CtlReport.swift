import Admin

/// The output of a subcommand, as JSON and as human-readable text.
struct CtlReport {
    let json: JSONValue
    let text: String

    /// Formats rows of equal length as aligned columns.
    static func table(_ rows: [[String]]) -> String {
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
    /// Formats a member of an object as a table cell.
    func cell(_ name: String) -> String {
        let text = self[name]?.plainText ?? ""
        return text.isEmpty ? "-" : text
    }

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
