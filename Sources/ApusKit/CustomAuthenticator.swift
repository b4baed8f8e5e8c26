import NodeSetup
import Policy

/// Puts the host program's authenticator in the place of the built-in methods, and keeps the bans.
struct CustomAuthenticator: Authenticator {
    private static let replacedOptions: Set = [
        "authentication.order", "authentication.anonymous", "authentication.passwordFile",
    ]

    static func replaces(_ option: String) -> Bool {
        replacedOptions.contains(option)
            || option.hasPrefix("listeners.") && option.hasSuffix(".authentication")
    }

    let custom: any Authenticator
    /// Must have been built from a configuration that `prepare` has changed.
    let builtIn: AccessControl

    /// Makes `AccessControl` admit everybody who is not banned. It then also regards the logins of
    /// the custom authenticator as valid when it computes their permissions.
    static func prepare(_ configuration: inout Configuration) {
        configuration.authentication.order = [.anonymous]
        configuration.authentication.anonymous = .everywhere
        // The custom authenticator is a login method, which the other nodes must not undercut.
        configuration.admin.protectsLogins = true
    }

    var methods: [String] { custom.methods }

    /// Bans by user name take effect afterwards, through the client's permissions.
    func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        var withoutCredentials = AuthenticationRequest()
        withoutCredentials.clientID = request.clientID
        withoutCredentials.address = request.address
        withoutCredentials.listenerTenant = request.listenerTenant
        if case .refused(let refusal)? = builtIn.authenticate(withoutCredentials, { _ in }) {
            return .refused(refusal)
        }
        return custom.authenticate(request, completion)
    }
}
