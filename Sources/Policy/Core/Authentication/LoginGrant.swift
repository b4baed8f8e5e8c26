import Base

/// What a token or an authentication callback granted to a client. Immutable.
package final class LoginGrant: Equatable, Sendable {
    /// The maximum number of rules in one grant.
    package static let rulesMax = 1_024
    /// The memory of a parsed and compiled rule, for each unit of `AccessRule.size`.
    private static let bytesPerRuleSize = 190

    /// Identifies the key or callback that accepted the client. The login is revoked when a reload
    /// removes it from `ExternalAccess.sources`.
    package let source: UInt64
    /// When the client is disconnected, or nil for never.
    package let expiry: WallTime?
    /// Rules that must allow an action in addition to the operator's rules.
    package let rules: AccessTable?
    /// The estimated memory of the rules that a connection has to itself.
    package let bytesPerConnection: Int

    /// Each item of `rules` is one line of a rule file. Without a `default` line, the default is to
    /// deny. `origin` names the rules in errors. `isShared` is for a grant that many logins get.
    package init(
        source: UInt64, expiry: WallTime?, rules: [String]?, origin: String, isShared: Bool = false
    ) throws(PolicyFileError) {
        self.source = source
        self.expiry = expiry
        self.rules = if let rules { try Self.table(rules, origin: origin) } else { nil }
        let size = isShared ? 0 : self.rules?.rules.reduce(0) { $0 + $1.size } ?? 0
        bytesPerConnection = size * Self.bytesPerRuleSize
    }

    package static func == (left: LoginGrant, right: LoginGrant) -> Bool { left === right }

    private static func table(
        _ lines: [String], origin: String
    ) throws(PolicyFileError) -> AccessTable {
        guard lines.count <= rulesMax else {
            throw PolicyFileError(
                path: origin, problem: "has more than \(rulesMax) rules", remedy: "use wildcards")
        }
        // An issuer may put a user's text into a rule. That text must not start another rule.
        if let index = lines.firstIndex(where: { $0.utf8.contains { $0 == 0x0A || $0 == 0x0D } }) {
            throw PolicyFileError(
                path: origin, line: index + 1, problem: "contains a line break",
                remedy: "write one rule in each item")
        }
        let hasDefault = lines.contains { $0.trimmed.hasPrefix("default") }
        let text = (lines + (hasDefault ? [] : ["default deny"])).joined(separator: "\n")
        try TextFile.refuseNUL(in: Array(text.utf8), path: origin)
        var table = try AccessFileDecoder.decode(Array(text.utf8), path: origin)
        table.isOfOneTenant = true
        return table
    }

    /// Returns the principal of a client with this grant. `user` is never split at a slash.
    package func principal(
        user: String, stated: StatedTenant, by method: TenantRule.Method = .token,
        _ request: AuthenticationRequest, _ rule: TenantRule
    ) throws(AuthenticationRefusal) -> Principal {
        var stated = stated
        switch stated {
        case .unstated:
            // Without certificates, the map can only be meant for this token or callback.
            guard !rule.map.isEmpty, rule.fromCertificate == .none else { break }
            stated = .missing(source: "the value for tenancy.map")
        case .missing, .value: break
        }
        let (tenant, value) = try rule.choose(
            method, stating: stated, username: request.username ?? "", request)
        var principal = Principal(tenant: tenant, user: user)
        principal.login = Login(
            name: tenant == .standard ? user : "\(tenant.text)/\(user)", method: .external(self),
            prefixNamesTenant: rule.fromUsername, tenantValue: value)
        return principal
    }
}

extension Login {
    /// Nil unless a token or a callback identified the client.
    package var grant: LoginGrant? {
        if case .external(let grant) = method { grant } else { nil }
    }
}
