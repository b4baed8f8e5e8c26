/// Writes CSV in which a spreadsheet evaluates no name. A value that would be a formula is written
/// as `="VALUE"`, whose result is the value.
package enum SpreadsheetText {
    /// One row with its line feed.
    package static func row(_ values: [String]) -> String {
        plainRow(
            values.map { value in
                let isFormula = value.utf8.first.map("=+-@".utf8.contains) == true
                return isFormula ? "=" + quoted(value) : value
            })
    }

    /// One row for a program, which takes the values as they are.
    package static func plainRow(_ values: [String]) -> String {
        values.map { $0.utf8.contains(where: ",;\"".utf8.contains) ? quoted($0) : $0 }
            .joined(separator: ",") + "\n"
    }

    /// The value of a cell that `row` may have written.
    static func value(of cell: String) -> String {
        guard cell.utf8.starts(with: "=\"".utf8) else { return cell }
        var rest = cell.unicodeScalars.dropFirst(2).dropLast()
        var value = ""
        while let scalar = rest.popFirst() {
            value.unicodeScalars.append(scalar)
            if scalar == "\"" { rest = rest.dropFirst() }
        }
        return "=" + quoted(value) == cell ? value : cell
    }

    private static func quoted(_ value: String) -> String {
        "\"" + value.unicodeScalars.map { $0 == "\"" ? "\"\"" : String($0) }.joined() + "\""
    }
}
