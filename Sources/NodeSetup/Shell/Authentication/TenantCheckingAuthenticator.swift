import Policy

/// Wraps an authenticator and refuses the logins that have no usable tenant. The check follows
/// authentication, so that it tells a client without credentials nothing about the tenants.
struct TenantCheckingAuthenticator: Authenticator {
    let inner: any Authenticator
    let rule: TenantRule

    var methods: [String] { inner.methods }

    func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        let check = LoginCheck { [rule] in rule.refusal(of: $0, request) }
        return inner.authenticate(request) { completion(check.apply($0)) }.map(check.apply)
    }
}
