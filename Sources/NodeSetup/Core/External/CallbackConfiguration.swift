import Base

/// The options under `authentication.http` or `authorisation.http`. An empty path or URL is unset.
package struct CallbackConfiguration: Equatable, Sendable {
    /// The broker, and its mode, whose requests and responses the service expects.
    package enum Format: String, CaseIterable, Sendable {
        case apus
        case emqx
        case emqx4
        case goAuthStatus
        case goAuthJSON
        case goAuthText
    }

    /// How a request carries its parameters.
    package enum Encoding: String, CaseIterable, Sendable {
        case auto
        case json
        case form
        case query
    }

    package var url = ""
    package var format = Format.apus
    package var encoding = Encoding.auto
    package var parameters: [String] = []
    /// Only the login callback has options for these.
    package var fields = IdentityFields()
    package var tokenFile = ""
    package var outbound = OutboundConfiguration()
    package var timeout = Duration.seconds(2)
    package var cacheTime: Duration
    package var connections = 64

    /// How long an authorisation check may wait in the queue. Together with the longest `timeout`
    /// it is less than `AccessVerdict.callbackWaitMax`.
    package static let checkWaitMax = Duration.seconds(25)

    package init(cacheTime: Duration) { self.cacheTime = cacheTime }

    /// Never `auto`.
    package var effectiveEncoding: Encoding {
        encoding != .auto ? encoding : format == .emqx4 ? .form : .json
    }

    static let authenticationRows =
        rows(
            "authentication.http", \.authentication.http, timeoutMax: .seconds(30),
            cached: "a login",
            "URL that decides whether a client may log in, for the method `http`.") + fieldRows

    private static let fieldRows: [OptionRow<Configuration>] = IdentityFields.rows(
        suffix: "Field",
        userReason: "The field that must hold the user name. If unset, `user` is read if present."
    ).map { $0.nested(in: "authentication.http", \.authentication.http.fields) }

    private static let formatRows: [OptionRow<Self>] = [
        .choice(
            "format", \.format, .reload,
            "Whose requests and responses the service expects: those of Apus, EMQX 5, EMQX 4, or "
                + "mosquitto-go-auth in one of its response modes."),
        .choice(
            "encoding", \.encoding, .reload,
            "For the formats of other brokers: a POST with JSON or a form, or a GET with a query. "
                + "`auto` is `form` for `emqx4`, and otherwise `json`."),
        OptionRow.list(
            "parameters", \.parameters, "NAME=${PLACEHOLDER} or NAME=TEXT", .reload,
            "For the formats of other brokers: replaces the parameters of a request.",
            print: { $0 }, parse: { $0.unicodeScalars.contains(where: \.isInvisible) ? nil : $0 }
        ).concealed { item in
            guard let (name, value) = item.cut(at: "="), !value.hasPrefix("${") else { return item }
            return name + "=" + String.hiddenMark
        },
    ]

    static let authorisationRows = rows(
        "authorisation.http", \.authorisation.http, timeoutMax: .seconds(4),
        cached: "a publish",
        "URL that must allow each connect, publish and subscribe, in addition to the rules.")

    private static func rows(
        _ group: String, _ path: WritableKeyPath<Configuration, Self> & Sendable,
        timeoutMax: Duration, cached: String, _ purpose: String
    ) -> [OptionRow<Configuration>] {
        let rows: [OptionRow<Self>] = [
            OptionRow.text("url", \.url, "an http or https URL", .reload, purpose).holdingURLs,
            .text(
                "tokenFile", \.tokenFile, "a path", .reload,
                "File with a secret that each request carries as `Authorization: Bearer`."),
            .duration(
                "timeout", \.timeout, .milliseconds(50)...timeoutMax, .reload,
                "Time limit for a request, from connecting to the end of the response."),
            .duration(
                "cacheTime", \.cacheTime, .zero...(.seconds(86_400)), .reload,
                "How long the `allow` of \(cached) is reused for identical requests. 0 disables "
                    + "the cache."),
            .integer(
                "connections", \.connections, 1...4_096, .reload,
                "Maximum number of connections to the server. Further requests wait."),
        ]
        let outbound = OutboundConfiguration.rows.map { $0.nested(in: "", \Self.outbound) }
        return (rows + formatRows + outbound).map { $0.nested(in: group, path) }
    }
}
