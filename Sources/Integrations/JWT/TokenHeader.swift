import Policy

/// The fields of a token's header that select a key. Nothing in it is trusted: keys and URLs that
/// a header offers (`jwk`, `jku`, `x5c`, `x5u`) are never read.
struct TokenHeader: Sendable {
    var alg: String
    var kid: ExactName?

    private static let period = UInt8(ascii: ".")
    /// Types of token that an issuer signs with the same keys, but that grant no access (RFC 8725,
    /// 3.11).
    private static let foreignTypes = ["logout+jwt", "secevent+jwt", "token-introspection+jwt"]

    /// Whether a password has three parts, of which the first begins like an encoded JSON object.
    static func resemblesToken(_ password: [UInt8]) -> Bool {
        (password.starts(with: "ey".utf8) || password.starts(with: "ew".utf8))
            && password.count(where: { $0 == period }) == 2
    }

    static func parse(_ token: [UInt8]) throws(AuthenticationRefusal) -> TokenHeader {
        let header = try TokenPart.header.parse(token)
        let kid = header["kid"]?.nonNull
        guard let alg = header["alg"]?.text, kid == nil || kid?.text != nil else {
            throw .badUserOrPassword("the token's header is malformed")
        }
        guard header["crit"]?.nonNull == nil else {
            throw .badUserOrPassword("the token requires extensions (crit) that Apus does not have")
        }
        let type = header["typ"]?.text?.lowercased()
        if let foreign = foreignTypes.first(where: { type == $0 || type == "application/" + $0 }) {
            throw .badUserOrPassword("a token of type '\(foreign)' is not for logins")
        }
        return TokenHeader(alg: alg, kid: kid?.text.map { ExactName($0) })
    }

    /// The algorithm and key ID for the log.
    var summary: String {
        "algorithm '\(alg.prefix(16))'" + (kid.map { " and key ID '\($0.text.prefix(64))'" } ?? "")
    }
}
