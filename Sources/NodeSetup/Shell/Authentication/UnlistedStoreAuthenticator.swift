import Policy

/// Handles the names of stored users on a node whose `authentication.order` lacks `store`.
///
/// If `anonymous` is the only method, a client may claim any name. A stored user's name then needs
/// its password, and is admitted from the same places as before. With any order, the log says why a
/// stored user was refused. This never admits a client that `inner` would refuse.
struct UnlistedStoreAuthenticator: Authenticator {
    private static let hint =
        "; to let this stored user log in, add 'store' to authentication.order"

    let inner: any Authenticator
    let passwords: PasswordAuthenticator
    let users: PasswordMethod.StoredUsers
    let options: Configuration.Authentication
    let isAnonymousOnly: Bool

    var methods: [String] { inner.methods }

    func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        guard isStoredUser(request) else { return inner.authenticate(request, completion) }
        if isAnonymousOnly, options.anonymous == .everywhere || request.isLocal {
            return PasswordMethod(passwords: passwords, stored: users)
                .authenticate(request, completion)
        }
        return inner.authenticate(request) { completion(Self.explain($0)) }.map(Self.explain)
    }

    private func isStoredUser(_ request: AuthenticationRequest) -> Bool {
        guard request.method == nil, let name = request.username else { return false }
        let snapshot = users.store.snapshot
        guard snapshot.count(of: .user) > 0 else { return false }
        let principal = users.rule.principal(name, request)
        return snapshot.fingerprint(of: principal.user, in: principal.tenant) != nil
    }

    private static func explain(_ result: AuthenticationResult) -> AuthenticationResult {
        guard case .refused(var refusal) = result else { return result }
        refusal.text += hint
        return .refused(refusal)
    }
}
