/// The result of a query, as text.
package struct DatabaseRows: Sendable {
    /// The most bytes in the values of one result: 128 for each of `DatabaseRules.rowsMax`.
    package static let bytesMax = 4 << 20

    let columns: [String]
    /// Each row has a value for each column. Nil is NULL.
    let rows: [[String?]]

    package init(columns: [String], rows: [[String?]]) {
        self.columns = columns
        self.rows = rows
    }

    var bytes: Int { rows.joined().reduce(0) { $0 + ($1?.utf8.count ?? 0) } }

    /// The index of a column. `option` names the query in the error.
    func index(of name: String, _ option: String) throws(DatabaseFailure) -> Int? {
        let index = columns.firstIndex(of: name)
        guard index == columns.lastIndex(of: name) else {
            throw DatabaseFailure(.query, "\(option) returns several columns \(name)")
        }
        return index
    }
}
