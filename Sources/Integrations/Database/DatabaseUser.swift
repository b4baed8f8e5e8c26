import NodeSetup

/// The row of `authentication.postgres.query`.
struct DatabaseUser: Sendable {
    /// The second row only shows that there are several.
    static let rowsMax = 2

    let hash: DatabaseHash
    /// Whether `rulesQuery` does not apply. The operator's rules always do.
    let isSuperuser: Bool

    /// Returns nil if there is no row. The columns are checked even then.
    init?(_ result: DatabaseRows, _ options: PostgresConfiguration) throws(DatabaseFailure) {
        let columns = try ["password_hash", "password", "salt", "is_superuser"].map {
            name throws(DatabaseFailure) in try result.index(of: name, "query")
        }
        let (salt, superuser) = (columns[2], columns[3])
        guard let column = columns[0] ?? columns[1] ?? (result.columns.count == 1 ? 0 : nil) else {
            throw DatabaseFailure(.query, "query returns no column password_hash; name one with AS")
        }
        guard let row = result.rows.first else { return nil }
        guard result.rows.count == 1 else {
            throw DatabaseFailure(.data, "query returned several rows")
        }
        hash = try DatabaseHash(row[column] ?? "", salt: salt.flatMap { row[$0] } ?? "", options)
        switch superuser.flatMap({ row[$0] }) ?? "" {
        case "t", "true", "1": isSuperuser = true
        case "f", "false", "0", "": isSuperuser = false
        case _: throw DatabaseFailure(.data, "query returned an is_superuser that is not a Boolean")
        }
    }
}
