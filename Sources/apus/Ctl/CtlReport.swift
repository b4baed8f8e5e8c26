import Admin

/// What a subcommand prints: one form for programs, one for people.
struct CtlReport {
    let json: JSONValue
    let text: String

    /// Rows of equal length, in aligned columns.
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
    /// A member of an object, as it stands in a table.
    func cell(_ name: String) -> String {
        let text = self[name]?.plainText ?? ""
        return text.isEmpty ? "-" : text
    }

    /// A list that an answer must have.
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
