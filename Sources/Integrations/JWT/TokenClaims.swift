import Base
import JWTKit
import Policy

/// The claims of a token whose signature is valid.
struct TokenClaims: JWTPayload {
    /// An issuer whose clock is slightly ahead makes tokens that begin in the future.
    private static let clockSkewSeconds = 5.0

    /// A claim's value. Apus reads no claim of another type.
    private enum Value: Codable {
        case text(String)
        case number(Double)
        case texts([String])
        case other

        init(from decoder: any Decoder) {
            self =
                (try? .text(String(from: decoder))) ?? (try? .number(Double(from: decoder)))
                ?? (try? .texts([String](from: decoder))) ?? .other
        }
    }

    private let values: [String: Value]

    init(from decoder: any Decoder) throws { values = try [String: Value](from: decoder) }

    /// The checks need the options and the time, so they are in `identity`.
    func verify(using algorithm: some JWTAlgorithm) {}

    /// Checks that the token is meant for this broker and has begun to be valid.
    func identity(
        _ options: JWTConfiguration, now: WallTime
    ) throws(AuthenticationRefusal) -> ExternalIdentity {
        try checkAudience(options.audiences)
        let issuer = try text("iss")
        guard options.issuers.isEmpty || issuer.map(options.issuers.contains) == true else {
            throw Self.refusal("the token's issuer is not accepted", "issuer")
        }
        if let start = try time("nbf"),
            start > Double(now.milliseconds) / 1_000 + Self.clockSkewSeconds
        {
            throw .badUserOrPassword("the token is not valid yet")
        }
        guard let user = try text(options.userClaim), !user.isEmpty else {
            throw Self.refusal("the token has no user in claim '\(options.userClaim)'", "userClaim")
        }
        return ExternalIdentity(
            user: user, tenant: try text(options.tenantClaim),
            rules: try texts(options.rulesClaim), expiry: try time("exp"))
    }

    /// RFC 7519, section 4.1.3: a token that names an audience is for that audience only.
    private func checkAudience(_ accepted: [String]) throws(AuthenticationRefusal) {
        let named = try texts("aud")
        if accepted.isEmpty, named != nil {
            throw Self.refusal("the token names an audience, but none is configured", "audience")
        }
        guard accepted.isEmpty || (named ?? []).contains(where: accepted.contains) else {
            throw Self.refusal("the token's audience is not accepted", "audience")
        }
    }

    private func text(_ name: String) throws(AuthenticationRefusal) -> String? {
        guard let value = values[name] else { return nil }
        guard case .text(let text) = value else { throw Self.mismatch(name, "a string") }
        return text
    }

    /// A single string counts as a list of one.
    private func texts(_ name: String) throws(AuthenticationRefusal) -> [String]? {
        switch values[name] {
        case nil: return nil
        case .text(let text): return [text]
        case .texts(let texts): return texts
        case .number, .other: throw Self.mismatch(name, "a list of strings")
        }
    }

    private func time(_ name: String) throws(AuthenticationRefusal) -> Double? {
        guard let value = values[name] else { return nil }
        guard case .number(let seconds) = value, seconds.isFinite else {
            throw Self.mismatch(name, "a number of seconds")
        }
        return seconds
    }

    private static func mismatch(_ name: String, _ type: String) -> AuthenticationRefusal {
        .badUserOrPassword("the token's claim '\(name)' must be \(type)")
    }

    private static func refusal(_ text: String, _ option: String) -> AuthenticationRefusal {
        .badUserOrPassword(text).naming(option: "authentication.jwt." + option)
    }
}
