import Base
import NodeSetup
import Policy

/// The claims of a token whose signature is valid.
struct TokenClaims {
    /// An issuer whose clock is slightly ahead makes tokens that begin in the future.
    private static let startLeewayMin = Duration.seconds(5)

    /// The claims that hold a list as words with spaces between them (RFC 8693, 4.2).
    private static let scopeClaims: [ExactName] = ["scope", "scp"]

    /// Marks a logout token, whose `typ` may be plain `JWT` (OpenID Back-Channel Logout, 2.4).
    private static let logoutEvent = "http://schemas.openid.net/event/backchannel-logout"

    private let values: ExactJSON

    init(verified token: [UInt8]) throws(AuthenticationRefusal) {
        values = try TokenPart.payload.parse(token)
    }

    /// Checks that the token is meant for this broker and has begun to be valid.
    func identity(
        _ options: JWTConfiguration, now: WallTime
    ) throws(AuthenticationRefusal) -> ExternalIdentity {
        guard values["events"]?[Self.logoutEvent] == nil else {
            throw .badUserOrPassword("the token is a logout token, and was not issued for access")
        }
        try checkAudience(options.audiences)
        let issuer = try claim("iss", \.text, "a string").map { ExactName($0) }
        guard options.issuers.isEmpty || issuer.map(options.issuers.contains) == true else {
            throw Self.refusal("the token's issuer is not accepted", "issuer")
        }
        try checkRequired(options.requiredClaims)
        let earliness = max(options.leeway, Self.startLeewayMin) / .seconds(1)
        if let start = try time("nbf"), start > Double(now.milliseconds) / 1_000 + earliness {
            throw Self.refusal("the token is not valid yet", "leeway")
        }
        var identity = try IdentityReader(fields: options.claims, source: .token)
            .identity(in: values)
        identity.expiry = try time("exp").map { $0 + options.leeway / .seconds(1) }
        return identity
    }

    /// The user and the tenant that the token names, even if it is not acceptable.
    func owner(_ options: JWTConfiguration) -> ExternalIdentity? {
        try? IdentityReader(fields: options.claims, source: .token).owner(of: values)
    }

    /// RFC 7519, section 4.1.3: a token that names an audience is for that audience only.
    private func checkAudience(_ accepted: [ExactName]) throws(AuthenticationRefusal) {
        let named = try claim("aud", \.texts, "a list of strings")?.map { ExactName($0) }
        if accepted.isEmpty, named != nil {
            throw Self.refusal("the token names an audience, but none is configured", "audience")
        }
        guard accepted.isEmpty || (named ?? []).contains(where: accepted.contains) else {
            throw Self.refusal("the token's audience is not accepted", "audience")
        }
    }

    private func checkRequired(_ required: [RequiredClaim]) throws(AuthenticationRefusal) {
        for item in required {
            let name = item.name
            guard let found = values.value(at: name.text)?.nonNull else {
                throw Self.refusal("the token's claim '\(name.text)' is missing", "requiredClaims")
            }
            let present = (found.items ?? [found]).compactMap(Self.text).flatMap {
                Self.parts(of: $0, in: name)
            }
            let choices =
                item.isAdditional ? [item] : required.filter { $0.name == name && !$0.isAdditional }
            let isMet = choices.contains {
                Self.parts(of: $0.value.text, in: name).allSatisfy(present.contains)
            }
            guard isMet else {
                throw Self.refusal(
                    "the token's claim '\(name.text)' lacks the required value", "requiredClaims")
            }
        }
    }

    /// A string, a Boolean or a whole number, as the configuration writes it.
    private static func text(_ value: ExactJSON) -> String? {
        if let flag = value.flag { return String(flag) }
        // From 2^53, a double no longer tells neighbouring integers apart.
        if let number = value.number, abs(number) < 0x1p53, let whole = Int(exactly: number) {
            return String(whole)
        }
        return value.text
    }

    private static func parts(of text: String, in name: ExactName) -> [ExactName] {
        guard scopeClaims.contains(name) else { return [ExactName(text)] }
        return text.utf8.split(separator: UInt8(ascii: " ")).map {
            ExactName(String(decoding: $0, as: UTF8.self))
        }
    }

    private func time(_ name: String) throws(AuthenticationRefusal) -> Double? {
        try claim(name, \.number, "a number of seconds")
    }

    private func claim<Value>(
        _ name: String, _ read: (ExactJSON) -> Value?, _ type: String
    ) throws(AuthenticationRefusal) -> Value? {
        guard let found = values[name] else { return nil }
        guard let value = read(found) else {
            throw .badUserOrPassword("the token's claim '\(name)' must be \(type)")
        }
        return value
    }

    private static func refusal(_ text: String, _ option: String) -> AuthenticationRefusal {
        .badUserOrPassword(text).naming(option: "authentication.jwt." + option)
    }
}
