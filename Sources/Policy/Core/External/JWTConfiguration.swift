import Base

/// The options under `authentication.jwt`. An empty path or URL is unset.
package struct JWTConfiguration: Equatable, Sendable {
    package var secretFile = ""
    package var publicKeyFiles: [String] = []
    package var jwksURL = ""
    package var jwksRefresh = Duration.seconds(300)
    package var authorities = ""
    package var audiences: [String] = []
    package var issuers: [String] = []
    package var userClaim = "sub"
    package var tenantClaim = "tenant"
    package var rulesClaim = "rules"

    package init() {}

    var hasKeys: Bool { !secretFile.isEmpty || !publicKeyFiles.isEmpty || !jwksURL.isEmpty }

    /// Returns nil for a list item that is empty or has control characters.
    private static func item(_ text: String) -> String? {
        text.isEmpty || text.utf8.contains { $0 < 0x20 } ? nil : text
    }

    static let rows: [OptionRow<Configuration>] = keyRows + claimRows

    private static let keyRows: [OptionRow<Configuration>] = [
        .text(
            "authentication.jwt.secretFile", \.authentication.jwt.secretFile, "a path", .reload,
            "File with the shared secret of tokens signed with HMAC, at least 32 bytes. A final "
                + "line break is not part of the secret."),
        .list(
            "authentication.jwt.publicKeyFiles", \.authentication.jwt.publicKeyFiles, "paths",
            .reload,
            "Public keys that verify tokens (RSA, ECDSA or Ed25519), as PEM files or JSON Web Key "
                + "Sets.", print: { $0 }, parse: { item($0) }),
        .text(
            "authentication.jwt.jwksURL", \.authentication.jwt.jwksURL, "an http or https URL",
            .reload, "URL of a JSON Web Key Set with the public keys that verify tokens."),
        .duration(
            "authentication.jwt.jwksRefresh", \.authentication.jwt.jwksRefresh,
            .seconds(1)...(.seconds(43_200)), .reload,
            "How often the key set is fetched. An unknown key ID also causes a fetch."),
        .text(
            "authentication.jwt.authorities", \.authentication.jwt.authorities, "a path", .reload,
            "CA certificates in PEM format that verify the server of `jwksURL`. Defaults to the "
                + "system's."),
    ]

    private static let claimRows: [OptionRow<Configuration>] = [
        .list(
            "authentication.jwt.audience", \.authentication.jwt.audiences, "names", .reload,
            "A token's `aud` claim must contain one of these. If unset, tokens with that claim "
                + "are refused.", print: { $0 }, parse: { item($0) }),
        .list(
            "authentication.jwt.issuer", \.authentication.jwt.issuers, "names", .reload,
            "A token's `iss` claim must be one of these. If unset, it is not checked.",
            print: { $0 }, parse: { item($0) }),
        .text(
            "authentication.jwt.userClaim", \.authentication.jwt.userClaim, "a claim name",
            .reload, "The claim that holds the user name."),
        .text(
            "authentication.jwt.tenantClaim", \.authentication.jwt.tenantClaim, "a claim name",
            .reload, "The claim that holds the tenant, if a token has it."),
        .text(
            "authentication.jwt.rulesClaim", \.authentication.jwt.rulesClaim, "a claim name",
            .reload, "The claim that holds access rules that restrict the client further."),
    ]
}
