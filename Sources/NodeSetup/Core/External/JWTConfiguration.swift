import Base
import Policy

/// The options under `authentication.jwt`. An empty path or URL is unset.
package struct JWTConfiguration: Equatable, Sendable {
    /// The field of CONNECT that holds the token.
    package enum Place: String, CaseIterable, Sendable {
        case password
        case username
        case either
    }

    /// How `secretFile` holds the secret.
    package enum SecretEncoding: String, CaseIterable, Sendable {
        case plain
        case base64
    }

    package var from = Place.password
    package var methods: [ExactName] = ["JWT"]
    package var secretFile = ""
    package var secretEncoding = SecretEncoding.plain
    package var publicKeyFiles: [String] = []
    package var jwksURL = ""
    package var jwksRefresh = Duration.seconds(300)
    package var outbound = OutboundConfiguration()
    package var audiences: [ExactName] = []
    package var issuers: [ExactName] = []
    package var requiredClaims: [RequiredClaim] = []
    package var leeway = Duration.zero
    package var claims = IdentityFields(user: "sub")

    package init() {}

    var hasKeys: Bool { !secretFile.isEmpty || !publicKeyFiles.isEmpty || !jwksURL.isEmpty }

    /// Returns nil for a list item that is empty or has control characters.
    private static func item(_ text: String) -> String? {
        text.isEmpty || text.utf8.contains { $0 < 0x20 } ? nil : text
    }

    private static func names(
        _ name: String, _ path: WritableKeyPath<Self, [ExactName]> & Sendable, _ reason: String
    ) -> OptionRow<Self> {
        .list(
            name, path, "names", .reload, reason, print: \.text,
            parse: { text in item(text).map { ExactName($0) } })
    }

    static var rows: [OptionRow<Configuration>] {
        var rows = keyRows
        rows += OutboundConfiguration.rows.map { $0.nested(in: "", \Self.outbound) }
        rows += tokenRows
        rows += IdentityFields.rows(
            suffix: "Claim", userReason: "The claim that must hold the user name."
        )
        .map { $0.nested(in: "", \Self.claims) }
        return rows.map { $0.nested(in: "authentication.jwt", \.authentication.jwt) }
    }

    private static let keyRows: [OptionRow<Self>] = [
        .text(
            "secretFile", \.secretFile, "a path", .reload,
            "File with the shared secrets of tokens signed with HMAC, one per line. Each has at "
                + "least 32 bytes."),
        .choice(
            "secretEncoding", \.secretEncoding, .reload,
            "With `base64`, each line of `secretFile` is decoded to get the secret."),
        .list(
            "publicKeyFiles", \.publicKeyFiles, "paths", .reload,
            "Public keys that verify tokens (RSA, ECDSA or Ed25519), as PEM, DER, base64, a JSON "
                + "Web Key or a set of them.", print: { $0 }, parse: { item($0) }),
        OptionRow.text(
            "jwksURL", \.jwksURL, "an http or https URL", .reload,
            "URL of a JSON Web Key Set with the public keys that verify tokens."
        ).holdingURLs,
        .duration(
            "jwksRefresh", \.jwksRefresh, .seconds(1)...(.seconds(43_200)), .reload,
            "How often the key set is fetched. A token that no key verifies also causes a fetch."),
    ]

    private static let tokenRows: [OptionRow<Self>] = [
        .choice("from", \.from, .reload, "The field of CONNECT that holds the token."),
        names(
            "methods", \.methods,
            "MQTT 5 Authentication Methods whose data is a token. Their clients can renew it."),
        names(
            "audience", \.audiences,
            "A token's `aud` claim must contain one of these. If unset, tokens with that claim "
                + "are refused."),
        names(
            "issuer", \.issuers,
            "A token's `iss` claim must be one of these. If unset, it is not checked."),
        .list(
            "requiredClaims", \.requiredClaims, "items such as client_id=app", .reload,
            "Claims that a token must have, each as `name=value`. If a name is listed several "
                + "times, one of its values is enough. Each `name+=value` is needed in addition.",
            print: \.text,
            parse: { item($0).flatMap { RequiredClaim($0) } }),
        .duration(
            "leeway", \.leeway, .zero...(.seconds(3_600)), .reload,
            "How long a token is valid after `exp` and before `nbf`. `nbf` gets at least 5 s."),
    ]
}
