import Policy

/// Accepts every local client of a local listener, and other clients too if the configuration
/// allows it. No password is checked, so the user name is only a claim. The name is used only if
/// this is the sole authenticator. Otherwise a client could impersonate another authenticator's
/// user.
package struct AnonymousAuthenticator: Authenticator {
    private let allowsRemote: Bool
    private let takesUsername: Bool
    private let rule: TenantRule

    package init(allowsRemote: Bool, takesUsername: Bool = true, rule: TenantRule) {
        self.allowsRemote = allowsRemote
        self.takesUsername = takesUsername
        self.rule = rule
    }

    package func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        if request.method != nil { return .notMine }
        guard allowsRemote || request.isLocal else {
            let text = "anonymous clients are served on loopback only (authentication.anonymous)"
            return .refused(.notAuthorized(text + (request.notLocalReason.map { ": " + $0 } ?? "")))
        }
        let username = takesUsername ? request.username ?? "" : ""
        return .accepted(rule.principal(username, request))
    }
}
