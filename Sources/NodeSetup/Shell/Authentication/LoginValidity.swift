import Policy

/// Decides whether an earlier login still counts. Immutable, and replaced on reload.
final class LoginValidity: Sendable {
    let methods: Set<Configuration.AuthenticationMethod>
    private let standard: Configuration.Authentication
    private let byListener: [String: Configuration.Authentication]
    /// The listeners that are not bound to loopback or a Unix socket.
    private let exposedListeners: Set<String>
    /// See `ExternalAccess.sources`.
    private let sources: Set<UInt64>
    /// See `PostgresConfiguration.onlyTenant`.
    private let databaseTenant: TenantName?
    private let passwords: PasswordAuthenticator
    private let store: ConfigurationStore

    init(
        _ configuration: Configuration, sources: Set<UInt64>, _ passwords: PasswordAuthenticator,
        _ store: ConfigurationStore
    ) {
        methods = configuration.loginMethods
        standard = configuration.authentication
        byListener = configuration.listenerAuthentication
        exposedListeners = Set(configuration.listeners.filter { !$0.address.isLocal }.map(\.name))
        databaseTenant = standard.postgres.onlyTenant
        self.sources = sources
        self.passwords = passwords
        self.store = store
    }

    func holds(for client: ClientIdentity) -> Bool {
        switch client.purpose {
        case .delayedMessage: hasUser(of: client)
        case .connection:
            client.isFromOtherNode
                ? acceptsRemoteCredentials(of: client) : acceptsCredentials(of: client)
        case .queue: true
        }
    }

    /// Whether the client's listener would still accept the credentials with which it connected.
    private func acceptsCredentials(of client: ClientIdentity) -> Bool {
        switch client.login?.method ?? .anonymous {
        case .password(let fingerprint):
            (offers(.password, to: client) || methods.contains(.password) && isOpen(to: client))
                && passwords.fingerprint(of: client.loginName) == fingerprint
        case .external(let grant) where grant.source == PostgresConfiguration.source:
            sources.contains(grant.source) && offers(.postgres, to: client)
                && (databaseTenant ?? client.tenant) == client.tenant
        case .external(let grant):
            sources.contains(grant.source)
                && (offers(.jwt, to: client) || offers(.http, to: client))
        case .storedPassword(let fingerprint):
            (offers(.store, to: client) || isOpen(to: client))
                && store.snapshot.fingerprint(of: client.user, in: client.tenant) == fingerprint
        case .certificate: offers(.certificate, to: client)
        case .anonymous: admitsAnonymous(client)
        }
    }

    private func offers(_ method: Configuration.AuthenticationMethod, to client: ClientIdentity)
        -> Bool
    {
        guard !byListener.isEmpty else { return standard.order.contains(method) }
        guard let listener = client.listener else { return methods.contains(method) }
        return (byListener[listener]?.order ?? standard.order).contains(method)
    }

    /// An unverified user name counts only if anonymous is the only method.
    private func admitsAnonymous(_ client: ClientIdentity) -> Bool {
        offers(.anonymous, to: client) && (client.loginName.isEmpty || methods.count == 1)
            && mayBeAnonymous(from: client)
    }

    /// Whether `UnlistedStoreAuthenticator` checks passwords at the client's listener.
    private func isOpen(to client: ClientIdentity) -> Bool {
        let candidates =
            client.listener.map { [byListener[$0] ?? standard] } ?? [standard] + byListener.values
        return candidates.contains(where: \.isOpen) && mayBeAnonymous(from: client)
    }

    private func mayBeAnonymous(from client: ClientIdentity) -> Bool {
        if standard.anonymous == .everywhere { return true }
        return client.address?.isLoopback != false
            && client.listener.map(exposedListeners.contains) != true
    }

    /// Another node may have other login methods, and other salts in its password file.
    private func acceptsRemoteCredentials(of client: ClientIdentity) -> Bool {
        switch client.login?.method ?? .anonymous {
        case .password:
            standard.passwordFile.isEmpty || passwords.fingerprint(of: client.loginName) != nil
        case .storedPassword(let fingerprint):
            store.snapshot.fingerprint(of: client.user, in: client.tenant) == fingerprint
        case .anonymous, .certificate, .external: true
        }
    }

    /// A user may have moved between the file and the store. Apus has no list of other users.
    private func hasUser(of client: ClientIdentity) -> Bool {
        let exists =
            store.snapshot.fingerprint(of: client.user, in: client.tenant) != nil
            || passwords.fingerprint(of: client.loginName) != nil
        switch client.login?.method ?? .anonymous {
        case .password:
            // A node without a password file cannot know what another node's file contains.
            return exists || client.isFromOtherNode && standard.passwordFile.isEmpty
        case .storedPassword: return exists
        case .anonymous, .certificate, .external: return true
        }
    }
}
