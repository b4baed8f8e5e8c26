import Policy

/// The methods `password` and `store` of `authentication.order`. They differ only in where they
/// look a user up, and share the threads and the cache of one `PasswordAuthenticator`.
struct PasswordMethod: Authenticator {
    /// The users of the replicated configuration, and how a login name selects one.
    struct StoredUsers: Sendable {
        let store: ConfigurationStore
        let rule: TenantRule
    }

    let passwords: PasswordAuthenticator
    /// Nil for the password file.
    var stored: StoredUsers?
    /// The methods after this one. An unknown user is left to them if one of them takes passwords.
    var later: ArraySlice<Configuration.AuthenticationMethod> = []
    var refusesEmptyPassword = false

    var methods: [String] { passwords.methods }

    func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        let passesUnknownUsers = later.contains { method in
            switch method {
            case .password, .store: true
            // These have no SCRAM, and their refusal would reveal that the user is unknown.
            case .jwt, .http, .postgres: request.method == nil
            case .certificate, .anonymous: false
            }
        }
        let users = users
        if refusesEmptyPassword, request.method == nil, request.password?.isEmpty != false,
            let name = request.username, !passesUnknownUsers || users.find(name, request) != nil
        {
            return .refused(
                .badUserOrPassword("the password is empty or absent")
                    .naming(option: "authentication.refuseEmptyPassword"))
        }
        return passwords.authenticate(
            request, in: users, passesUnknown: passesUnknownUsers, completion)
    }

    private var users: PasswordAuthenticator.Users {
        guard let stored else { return passwords.fileUsers }
        let snapshot = stored.store.snapshot
        return PasswordAuthenticator.Users(
            find: { name, request in
                var principal = stored.rule.principal(name, request)
                guard let found = snapshot.password(of: principal.user, in: principal.tenant)
                else { return nil }
                principal.login?.method = .storedPassword(fingerprint: found.fingerprint)
                return (found.entry, principal)
            },
            decoy: { snapshot.decoy($0) }, option: "authentication.order")
    }
}
