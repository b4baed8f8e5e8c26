/// Lets everyone in who connects from this machine, and from elsewhere if the configuration says
/// so. Nobody's password is checked: a user name only says who the client wants to be. It counts
/// where nobody's name is checked; beside other authenticators it would be one of their users'.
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
