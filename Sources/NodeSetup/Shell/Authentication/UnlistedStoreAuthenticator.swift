import Policy

/// Handles the names of stored users at a listener whose login methods lack `store`.
///
/// If `anonymous` is the listener's only method, a known user logs in with its password, from where
/// anonymous clients may connect. With any order, the log says why a stored user was refused. This
/// never admits a client that `inner` would refuse.
struct UnlistedStoreAuthenticator: Authenticator {
    private static let hint =
        "; to let this stored user log in, add 'store' to authentication.order"

    let inner: any Authenticator
    let passwords: PasswordAuthenticator
    let users: PasswordMethod.StoredUsers
    let options: Configuration.Authentication
    /// See `Configuration.isAnonymousOnly`.
    let isAnonymousOnly: Bool

    var methods: [String] { inner.methods }

    func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        let isStored = isStoredUser(request)
        if checksPassword(of: request) {
            if isStored || isFileUser(request) {
                return PasswordMethod(passwords: passwords, stored: isStored ? users : nil)
                    .authenticate(request, completion)
            }
            if !isAnonymousOnly, let refusal = deletedTenantRefusal(request) {
                return .refused(refusal)
            }
        }
        guard isStored else { return inner.authenticate(request, completion) }
        return inner.authenticate(request) { completion(Self.explain($0)) }.map(Self.explain)
    }

    private func checksPassword(of request: AuthenticationRequest) -> Bool {
        guard options.isOpen, options.anonymous == .everywhere || request.isLocal
        else { return false }
        // `inner` would believe the name.
        if isAnonymousOnly { return true }
        guard request.password != nil, let name = request.username else { return false }
        // Ignoring a login must not merge tenants. Any other client stays without a name, because
        // its session is bound to that.
        return users.rule.principal(name, request).tenant
            != users.rule.principal("", request).tenant
    }

    /// The devices of a deleted tenant would otherwise become anonymous clients of another one.
    private func deletedTenantRefusal(_ request: AuthenticationRequest) -> AuthenticationRefusal? {
        let tenant = users.rule.principal(request.username ?? "", request).tenant
        guard users.store.tenants.isDeleted(tenant) else { return nil }
        return .notAuthorized(StoredDeletedTenant.refusal(for: tenant)).naming(option: "")
    }

    private func isFileUser(_ request: AuthenticationRequest) -> Bool {
        guard !isAnonymousOnly, request.method == nil, let name = request.username else {
            return false
        }
        return passwords.fingerprint(of: name) != nil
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
