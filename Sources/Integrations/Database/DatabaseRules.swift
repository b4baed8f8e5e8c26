import NodeSetup
import Policy

/// Reads the rows of `authentication.postgres.rulesQuery`.
enum DatabaseRules {
    /// A backend may have two rows for each of some thousand devices.
    /// The last row only shows that there are too many.
    static let rowsMax = 32_768 + 1

    private static let option = "rulesQuery"
    private static let requiredColumns = ["permission", "action", "topic"]
    /// PostgreSQL's text for Booleans, and EMQX's.
    private static let flags = ["t": "true", "f": "false"]

    /// The columns are checked even if there is no row. `skip` gets the topic of each `allow` row
    /// that is left out.
    static func grant(
        _ result: DatabaseRows, _ options: PostgresConfiguration, isShared: Bool = false,
        skip: (String) -> Void = { _ in }
    ) throws(DatabaseFailure) -> LoginGrant {
        guard result.rows.count < rowsMax else {
            throw DatabaseFailure(.data, "\(option) returned more than \(rowsMax - 1) rows")
        }
        let lines = try lines(result, options, skip)
        do {
            return try LoginGrant(
                source: PostgresConfiguration.source, expiry: nil, rules: lines,
                origin: "the rules in the database", isShared: isShared)
        } catch {
            throw unreadable(error.description)
        }
    }

    private static func lines(
        _ result: DatabaseRows, _ options: PostgresConfiguration, _ skip: (String) -> Void
    ) throws(DatabaseFailure) -> [String] {
        if requiredColumns.allSatisfy(result.columns.contains) {
            let items = try items(result)
            do {
                return try EMQXRules.lines(rows: items, unmatched: options.aclDefault, skip: skip)
            } catch {
                throw unreadable("the result " + error.text)
            }
        }
        guard let column = try result.index(of: "rule", option) else {
            throw DatabaseFailure(
                .query, "\(option) must return the columns permission, action and topic, or rule")
        }
        let lines = result.rows.compactMap { $0[column] }
        guard lines.count == result.rows.count else { throw unreadable("it is NULL") }
        return lines
    }

    /// The rows in the form of EMQX's `acl`.
    private static func items(_ result: DatabaseRows) throws(DatabaseFailure) -> [ExactJSON] {
        var items = [[ExactName: ExactJSON]](repeating: [:], count: result.rows.count)
        for name in requiredColumns + ["qos", "retain"] {
            guard let column = try result.index(of: name, option) else { continue }
            for (index, row) in result.rows.enumerated() {
                guard let text = row[column] else { continue }
                // The type char(n) pads with spaces, but in a topic they count.
                items[index][ExactName(name)] = .text(
                    name == "topic" ? text : flags[text] ?? text.trimmed)
            }
        }
        return items.map { .object($0) }
    }

    private static func unreadable(_ problem: String) -> DatabaseFailure {
        DatabaseFailure(.data, "\(option) returned an unreadable rule: \(problem)")
    }
}
