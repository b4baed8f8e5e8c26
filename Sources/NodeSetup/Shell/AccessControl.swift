import Base
import Policy

/// The authenticator, the authorizer and the tenant table that the loops use, built from the
/// current configuration and the replicated one (`store`).
///
/// A reload replaces all parts together. If a file is broken, the old parts stay, because new users
/// under old rules could get more access than the operator wrote; only revocations take effect.
/// Loops call `permissions(for:)` again for the connections of `restrictedTenants` when `epoch`
/// rises, which disconnects clients whose login is no longer valid.
///
/// Exists for the lifetime of the process; `stop` stops its threads. Reloads must not run
/// concurrently.
package final class AccessControl: Authenticator, TenantScopedAuthoriser {
    private struct Parts {
        var authenticator: any Authenticator
        var authoriser: any Authoriser
        var logins: LoginValidity
        var rule: TenantRule
        var certificateUser: CertificateUserField
        /// The bans of the last successful load.
        var loadedBans: BanTable
        /// `loadedBans`, plus the bans of the last reload if that failed on another file.
        var bans: BanTable
        var warnings: [String]
        var external: ExternalAccess
        var rules: AccessTable?
        var deniedPublish: DeniedPublish
        var listeners: [String]
        var open: OpenListeners
        var renames: ListenerRenames
        var hasLogins: Bool

        init(
            _ written: Configuration, _ open: OpenListeners, _ files: Files,
            _ passwords: PasswordAuthenticator, _ store: ConfigurationStore
        ) {
            self.open = open
            renames = open.renames(in: written)
            let configuration = open.applied(to: written)
            hasLogins = written.admin.protectsLogins || !configuration.isAnonymousOnly
            let chain = AccessControl.authenticator(configuration, passwords, store, files.external)
            rule = configuration.tenancy.rule
            let checksTenants = rule.canRefuse || configuration.loginMethods.contains(.certificate)
            authenticator =
                checksTenants ? TenantCheckingAuthenticator(inner: chain, rule: rule) : chain
            certificateUser = configuration.authentication.certificateUser
            external = files.external
            rules = files.rules
            deniedPublish = written.authorisation.deniedPublish
            listeners = configuration.clientListenerNames
            let file: any Authoriser = files.rules.map(FileAuthoriser.init) ?? OpenAuthoriser()
            authoriser = StoredRulesAuthoriser(within: file, store: store)
            logins = LoginValidity(configuration, sources: files.external.sources, passwords, store)
            loadedBans = files.bans
            bans = files.bans
            warnings =
                files.passwords.warnings(with: configuration.authentication).messages
                + files.bans.warnings.messages
                + (files.rules?.fileWarnings(written) ?? [])
        }
    }

    /// The contents of the files that a configuration names.
    private struct Files {
        var rules: AccessTable?
        var passwords: PasswordTable
        var bans: BanTable

        var external: ExternalAccess

        init(_ configuration: Configuration, _ loader: ExternalAccess.Loader?)
            throws(PolicyFileError)
        {
            let options = configuration.authorisation
            rules =
                options.file.isEmpty
                ? nil : try PolicyFiles.rules(options.file, format: options.format)
            passwords = try AccessControl.passwords(configuration.authentication)
            bans = try AccessControl.bans(configuration.authentication)
            external = try ExternalAccess.load(configuration, with: loader)
        }
    }

    package let tenants: TenantStore
    /// This node's view of the replicated configuration.
    package let store: ConfigurationStore
    package let loginRequirement: LoginRequirement
    private let parts: Guarded<Parts>
    /// The thread on which `store` parses rules and tenant settings.
    private let parser: BlockingPool
    /// Shared across reloads, because it caches verified passwords.
    private let passwords: PasswordAuthenticator
    private let loadExternal: ExternalAccess.Loader?
    private let wallTime: @Sendable () -> WallTime

    /// `random` returns the requested number of unpredictable bytes.
    package init(
        _ configuration: Configuration, external: ExternalAccess.Loader? = nil, processors: Int = 1,
        wallTime: @escaping @Sendable () -> WallTime,
        random: @escaping @Sendable (Int) -> [UInt8]
    ) throws(PolicyFileError) {
        self.wallTime = wallTime
        let authentication = configuration.authentication
        loadExternal = external
        let files = try Files(configuration, loadExternal)
        tenants = TenantStore(Self.table(configuration.tenancy, TenantTable()))
        parser = BlockingPool(threadCount: 1, queueLimit: 1)
        store = ConfigurationStore(tenants: tenants, helper: parser)
        store.admitsUsers = configuration.loginMethods.contains(.store)
        loginRequirement = LoginRequirement(store)
        let pool = BlockingPool(
            threadCount: authentication.hashThreadCount(processors: processors),
            queueLimit: authentication.hashQueue)
        passwords = PasswordAuthenticator(
            files.passwords, pool: pool, rule: configuration.tenancy.rule, store: store,
            wallTime: wallTime, random: random)
        parts = Guarded(Parts(configuration, OpenListeners(configuration), files, passwords, store))
        loginRequirement.setOwnLogins(parts.withLock { $0.hasLogins })
        store.recordRestriction(of: nil)
    }

    /// Warnings about the files of the last successful load, for the log.
    package var warnings: [String] { parts.withLock { $0.warnings } }

    /// Names the listeners whose new login methods wait for a restart.
    package var postponedLogins: [String] { parts.withLock { $0.open.notices } }

    /// A view of the parts that are in force now.
    package var inspector: AccessInspector {
        var inspector = AccessInspector(store: store)
        inspector.isInPasswordFile = { [passwords] in passwords.fingerprint(of: $0) != nil }
        parts.withLock { parts in
            inspector.rule = parts.rule
            inspector.certificateUser = parts.certificateUser
            inspector.fileRules = parts.rules
            inspector.deniedPublish = parts.deniedPublish
            inspector.listeners = parts.listeners
            inspector.listenerRenames = parts.renames
            inspector.fileBans = parts.bans
            inspector.hasExternalLogins = parts.logins.methods.contains(where: \.isExternal)
            inspector.usesCertificateLogins = parts.logins.methods.contains(.certificate)
            inspector.isAnonymousOnly = parts.logins.methods == [.anonymous]
            inspector.hasCallback = parts.external.authoriser != nil
        }
        return inspector
    }

    /// Applies a changed configuration and reads its files again. If a file is broken, only the
    /// tenant settings, removed users, changed passwords and new bans take effect.
    package func reload(_ configuration: Configuration) throws(PolicyFileError) {
        tenants.replace { Self.table(configuration.tenancy, $0) }
        var open = parts.withLock { $0.open }
        let files: Files
        do {
            try open.reload(configuration)
            files = try Files(configuration, loadExternal)
            try open.requireDenials(
                of: parts.withLock { $0.rules }, in: files.rules,
                path: configuration.authorisation.file)
        } catch {
            applyRevocations(configuration.authentication)
            throw error
        }
        let fresh = Parts(configuration, open, files, passwords, store)
        passwords.reload(files.passwords, rule: configuration.tenancy.rule)
        parts.withLock { $0 = fresh }
        loginRequirement.setOwnLogins(fresh.hasLogins)
        store.admitsUsers = fresh.logins.methods.contains(.store)
        store.recordRestriction(of: nil)
    }

    /// Applies only those parts of a changed configuration that a failed `reload` applies.
    package func reloadRevocations(_ configuration: Configuration) {
        tenants.replace { Self.table(configuration.tenancy, $0) }
        applyRevocations(configuration.authentication)
    }

    /// Revokes passwords and adds bans according to the files that can be read.
    private func applyRevocations(_ options: Configuration.Authentication) {
        var hasChanged = false
        if !options.passwordFile.isEmpty, let table = try? Self.passwords(options) {
            hasChanged = passwords.revoke(accordingTo: table)
        }
        let loaded = parts.withLock { $0.loadedBans }
        if let bans = try? Self.bans(options), bans != loaded {
            let merged = loaded.merging(bans)
            parts.withLock { $0.bans = merged }
            hasChanged = true
        }
        if hasChanged { store.recordRestriction(of: nil) }
    }

    /// Stops the threads that verify passwords and parse stored rules.
    package func stop() {
        passwords.stop()
        parser.stop()
    }

    package var methods: [String] { parts.withLock { $0.authenticator }.methods }

    package func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        var (authenticator, areBans) = parts.withLock { ($0.authenticator, !$0.bans.isEmpty) }
        let stored = store.snapshot
        if closesDefault(at: request.listener, stored) {
            authenticator = LoginRequiringAuthenticator(inner: authenticator)
        }
        areBans = areBans || stored.count(of: .ban) > 0
        guard areBans else {
            return authenticator.authenticate(request, completion)
        }
        return BanningAuthenticator(
            inner: authenticator, bansRequest: { self.bans($0) },
            bansClient: { self.bans($0, self.store.snapshot) },
            bansCertificate: { self.bans(certificate: $0, in: $1) }
        ).authenticate(request, completion)
    }

    package var epoch: UInt64 { store.restrictionCount }

    package func restrictedTenants(since epoch: UInt64) -> [TenantName]? {
        store.restrictedTenants(since: epoch)
    }

    package func restrictedNames(since epoch: UInt64) -> [RestrictedName]? {
        store.restrictedNames(since: epoch)
    }

    package func permissions(for client: ClientIdentity) -> Permissions {
        if client.purpose == .queue {
            let (authoriser, renames) = parts.withLock { ($0.authoriser, $0.renames) }
            return authoriser.permissions(for: renames.applied(to: client))
        }
        let stored = store.snapshot
        if let source = bans(client, stored) {
            return .compiled(source == .file ? Self.banned : Self.bannedInStore)
        }
        guard tenants.admits(client.tenant) else {
            return .compiled(
                tenants.isDeleted(client.tenant) ? Self.tenantDeleted : Self.tenantRemoved)
        }
        let (authoriser, logins, external, renames) = parts.withLock {
            ($0.authoriser, $0.logins, $0.external, $0.renames)
        }
        guard logins.holds(for: client) else { return .compiled(Self.revoked) }
        if closesDefault(at: client.listener, stored), client.purpose == .connection,
            !client.isFromOtherNode, LoginRequiringAuthenticator.refuses(client.login)
        {
            return .compiled(LoginRequiringAuthenticator.revoked)
        }
        if let value = client.login?.tenantValue,
            parts.withLock({ $0.rule.tenant(for: value) }) != client.tenant
        {
            return .compiled(Self.tenantChanged)
        }
        return external.restrict(
            authoriser.permissions(for: renames.applied(to: client)), of: client)
    }

    package func judge(
        _ action: AccessAction, of client: ClientIdentity,
        _ completion: @escaping AccessCompletion
    ) -> AccessVerdict? {
        parts.withLock { $0.external.authoriser ?? $0.authoriser }
            .judge(action, of: client, completion)
    }

    // MARK: Revocation and bans

    /// The permissions of clients that may no longer be connected.
    private static let banned = CompiledPermissions.noAccess(
        .ban("the client is banned", option: "authentication.banFile"))
    private static let bannedInStore = CompiledPermissions.noAccess(
        .ban(BanSource.store.describe("the client is banned")))
    private static let tenantRemoved = CompiledPermissions.noAccess(
        EventCause("the client's tenant was removed", "tenancy.unknown"))
    private static let tenantDeleted = CompiledPermissions.noAccess(
        EventCause("the client's tenant was deleted"))
    private static let tenantChanged = CompiledPermissions.noAccess(
        EventCause("the login no longer leads to this tenant", "tenancy.map", "tenancy.fallback"))
    private static let revoked = CompiledPermissions.noAccess(
        EventCause(
            "the user was removed, its password changed, or its login method was turned off",
            "authentication.passwordFile", "authentication.order"))

    /// Whether logins are required, and only the default lets a listener admit anonymous clients.
    private func closesDefault(
        at listener: @autoclosure () -> String?, _ stored: StoredConfiguration
    )
        -> Bool
    {
        guard loginRequirement.isInForce(with: stored), let name = listener() else { return false }
        return parts.withLock { $0.open.hasDefaultMethod(name) }
    }

    private func bans(_ request: AuthenticationRequest) -> BanSource? {
        let now = wallTime()
        if parts.withLock({ $0.bans }).bans(request, now) { return .file }
        return store.snapshot.bans(request, now) ? .store : nil
    }

    private func bans(certificate der: [UInt8], in tenant: TenantName?) -> BanSource? {
        guard !der.isEmpty else { return nil }
        let (file, now) = (parts.withLock { $0.bans }, wallTime())
        let fingerprints = { CertificateFingerprints.all(of: der) }
        if file.bansCertificate(in: tenant, now, fingerprints: fingerprints) { return .file }
        return store.snapshot.ban(ofCertificate: der, in: tenant, now) == nil ? nil : .store
    }

    private func bans(_ client: ClientIdentity, _ stored: StoredConfiguration) -> BanSource? {
        let file = parts.withLock { $0.bans }
        guard !file.isEmpty || stored.count(of: .ban) > 0 else { return nil }
        let now = wallTime()
        return file.bans(client, now) ? .file : stored.bans(client, now) ? .store : nil
    }

    private static func bans(
        _ options: Configuration.Authentication
    ) throws(PolicyFileError) -> BanTable {
        options.banFile.isEmpty ? BanTable() : try PolicyFiles.bans(options.banFile)
    }

    private static func passwords(
        _ options: Configuration.Authentication
    ) throws(PolicyFileError) -> PasswordTable {
        options.passwordFile.isEmpty
            ? PasswordTable() : try PolicyFiles.passwords(options.passwordFile)
    }

    private static func authenticator(
        _ configuration: Configuration, _ passwords: PasswordAuthenticator,
        _ store: ConfigurationStore, _ external: ExternalAccess
    ) -> any Authenticator {
        let standard = chain(
            configuration.authentication, configuration, passwords, store, external)
        let others = configuration.listenerAuthentication.mapValues {
            chain($0, configuration, passwords, store, external)
        }
        guard !others.isEmpty else { return standard }
        return ListenerAuthenticator(standard: standard, byListener: others)
    }

    private static func chain(
        _ options: Configuration.Authentication, _ configuration: Configuration,
        _ passwords: PasswordAuthenticator, _ store: ConfigurationStore, _ external: ExternalAccess
    ) -> any Authenticator {
        let rule = configuration.tenancy.rule
        let stored = PasswordMethod.StoredUsers(store: store, rule: rule)
        let chain = AuthenticatorChain(
            options.order.enumerated().map { index, method -> any Authenticator in
                let later = options.order.dropFirst(index + 1)
                return switch method {
                case .password, .store:
                    PasswordMethod(
                        passwords: passwords, stored: method == .store ? stored : nil, later: later,
                        refusesEmptyPassword: options.refusesEmptyPassword)
                case .jwt: external.jwt ?? AuthenticatorChain([])
                case .http: external.http ?? AuthenticatorChain([])
                case .postgres:
                    external.postgres?(passwords, later.isEmpty) ?? AuthenticatorChain([])
                case .certificate:
                    CertificateAuthenticator(field: options.certificateUser, rule: rule)
                case .anonymous:
                    AnonymousAuthenticator(
                        allowsRemote: options.anonymous == .everywhere,
                        takesUsername: configuration.isAnonymousOnly, rule: rule)
                }
            }, ignoresEmptyUsername: options.ignoresEmptyUsername)
        if options.order.contains(.store) { return chain }
        return UnlistedStoreAuthenticator(
            inner: chain, passwords: passwords, users: stored, options: options,
            isAnonymousOnly: configuration.isAnonymousOnly)
    }

    private static func table(
        _ tenancy: Configuration.Tenancy, _ table: TenantTable
    ) -> TenantTable {
        var table = table
        table.configure(
            defaults: tenancy.defaults, tenants: tenancy.tenants,
            acceptsUnknown: tenancy.unknown == .accept)
        return table
    }
}
