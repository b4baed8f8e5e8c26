import Policy

/// Wraps the authenticator of a listener that admits anonymous clients only by default, while a
/// `LoginRequirement` is in force. A stored user who has proven its password is still admitted.
struct LoginRequiringAuthenticator: Authenticator {
    private static let option = "authentication.order"
    private static let text =
        "the cluster requires logins, so the default no longer admits anonymous clients; give this "
        + "node the same authentication.order as the others, or name anonymous for the listener"

    /// Ends the connections that the default had admitted.
    static let revoked = CompiledPermissions.noAccess(EventCause(text, option))

    let inner: any Authenticator

    var methods: [String] { inner.methods }

    static func refuses(_ login: Login?) -> Bool { (login?.method ?? .anonymous) == .anonymous }

    func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        let check = LoginCheck { principal in
            guard Self.refuses(principal.login) else { return nil }
            return .notAuthorized(Self.text).naming(option: Self.option)
        }
        return inner.authenticate(request) { completion(check.apply($0)) }.map(check.apply)
    }
}
