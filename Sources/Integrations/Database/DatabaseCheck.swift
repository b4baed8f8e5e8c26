import NodeSetup
import Policy

/// What the database says about the queries of a valid configuration, for `apus check`. It reads
/// no rows. A database that cannot be asked is only a warning, because systemd runs the check
/// before each reload.
package struct DatabaseCheck {
    package private(set) var errors: [String] = []
    package private(set) var warnings: [String] = []

    /// Blocks for a bounded time.
    package init(_ configuration: Configuration, _ factory: LoginDatabase.Factory) {
        let (options, group) = (configuration.authentication.postgres, PostgresConfiguration.group)
        for (name, text) in [("query", options.query), ("rulesQuery", options.rulesQuery)] {
            guard warnings.isEmpty, let query = try? LoginQuery(text),
                let database = try? factory(configuration, [query.statement(rowsMax: 0)])
            else { continue }
            do {
                let result = try database.run([query.parameters.map { _ in nil }])[0]
                if name == "query" {
                    _ = try DatabaseUser(result, options)
                } else {
                    _ = try DatabaseRules.grant(result, options)
                }
            } catch {
                let reason = error.reason.escapedForLog
                if error.outage == nil {
                    errors.append("\(group).\(name): \(reason)")
                } else {
                    warnings.append("\(group): the database has not checked the queries: \(reason)")
                }
            }
        }
    }
}
