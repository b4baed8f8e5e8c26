import Policy

/// Accepts the principal that the user name specifies, except the user `unknown`. Supports one
/// enhanced authentication method, `story`: the client sends `begin`, `middle` and `end` in that
/// order, and any other data fails the authentication.
struct ScriptedAuthenticator: Authenticator {
    static let method = "story"

    var methods: [String] { [Self.method] }

    func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        let principal = TenantRule().principal(request.username ?? "", request)
        guard let method = request.method else {
            if principal.user == "unknown" { return .refused(.badUserOrPassword("unknown")) }
            return .accepted(principal)
        }
        guard method == Self.method else { return .notMine }
        return AuthenticationStep(principal: principal, expected: "begin").receive(
            request.data, completion)
    }

    /// One step of the `story` exchange.
    private struct AuthenticationStep: AuthenticationExchange {
        let principal: Principal
        let expected: String

        func receive(
            _ data: [UInt8], _ completion: @escaping AuthenticationCompletion
        ) -> AuthenticationResult? {
            guard String(decoding: data, as: UTF8.self) == expected else {
                return .refused(.notAuthorized("another story"))
            }
            switch expected {
            case "begin": return next("middle")
            case "middle": return next("end")
            default: return .accepted(principal, data: Array("the end".utf8))
            }
        }

        private func next(_ word: String) -> AuthenticationResult {
            .challenge(
                data: Array("and \(word)?".utf8),
                AuthenticationStep(principal: principal, expected: word))
        }
    }
}
