import Base
import Policy

/// The identity that a token or an authentication callback states, before it is validated.
struct ExternalIdentity: Sendable {
    let method: TenantRule.Method
    /// Nil if a callback accepts the user that the client claims to be.
    var user: String?
    var tenant: StatedTenant
    var rules: [String]?
    /// Seconds since 1970.
    var expiry: Double?
    var connack: ConnackAdditions?

    /// `subject` names the token or response in errors.
    func principal(
        source: UInt64, subject: String, _ request: AuthenticationRequest, _ rule: TenantRule,
        now: WallTime
    ) throws(AuthenticationRefusal) -> Principal {
        let end = expiry.map { WallTime(milliseconds: UInt64(min(max($0, 0), 1e15) * 1_000)) }
        if let end, end <= now {
            let seconds = (now.milliseconds - end.milliseconds) / 1_000
            throw .badUserOrPassword("\(subject) expired \(seconds) s ago")
        }
        let user = user ?? rule.principal(request.username ?? "", request).user
        guard !user.utf8.contains(where: { $0 < 0x20 || $0 == 0x7F }) else {
            throw .notAuthorized("the user name in \(subject) has control characters")
        }
        let grant: LoginGrant
        do {
            grant = try LoginGrant(
                source: source, expiry: end, rules: rules, origin: "the rules in \(subject)")
        } catch {
            throw .notAuthorized(error.description)
        }
        var principal = try grant.principal(user: user, stated: tenant, by: method, request, rule)
        principal.connack = connack
        return principal
    }
}
