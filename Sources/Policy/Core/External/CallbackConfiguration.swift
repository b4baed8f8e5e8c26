import Base

/// The options under `authentication.http` or `authorisation.http`. An empty path or URL is unset.
package struct CallbackConfiguration: Equatable, Sendable {
    package var url = ""
    package var tokenFile = ""
    package var authorities = ""
    package var timeout = Duration.seconds(2)
    package var cacheTime = Duration.seconds(30)
    package var connections = 64

    /// How long an authorisation check may wait in the queue.
    package static let checkWaitMax = Duration.seconds(25)
    /// How long a loop waits for a verdict. It exceeds `checkWaitMax` plus the longest `timeout`.
    package static let verdictTime = Duration.seconds(35)

    package init() {}

    static let authenticationRows = rows(
        "authentication.http", \.authentication.http, timeoutMax: .seconds(30),
        "URL that decides whether a client may log in, for the method `http`.")

    static let authorisationRows = rows(
        "authorisation.http", \.authorisation.http, timeoutMax: .seconds(4),
        "URL that must allow each connect, publish and subscribe, in addition to the rules.")

    private static func rows(
        _ group: String, _ path: WritableKeyPath<Configuration, Self> & Sendable,
        timeoutMax: Duration, _ purpose: String
    ) -> [OptionRow<Configuration>] {
        let rows: [OptionRow<Self>] = [
            .text("url", \.url, "an http or https URL", .reload, purpose),
            .text(
                "tokenFile", \.tokenFile, "a path", .reload,
                "File with a secret that each request carries as `Authorization: Bearer`."),
            .text(
                "authorities", \.authorities, "a path", .reload,
                "CA certificates in PEM format that verify the server. Defaults to the system's."),
            .duration(
                "timeout", \.timeout, .milliseconds(50)...timeoutMax, .reload,
                "Time limit for a request, from connecting to the end of the response."),
            .duration(
                "cacheTime", \.cacheTime, .zero...(.seconds(86_400)), .reload,
                "How long an `allow` is reused for identical requests. 0 disables the cache."),
            .integer(
                "connections", \.connections, 1...4_096, .reload,
                "Maximum number of connections to the server. Further requests wait."),
        ]
        return rows.map { row in
            OptionRow(
                name: "\(group).\(row.name)", valid: row.valid, change: row.change,
                reason: row.reason, read: { row.read($0[keyPath: path]) },
                write: { row.write(&$0[keyPath: path], $1) })
        }
    }
}
