import NodeSetup
import Policy

/// Decides who a client is if the database has its row and its password is correct.
///
/// Invariant: the user is a parameter of the query. So is the tenant, unless it is the configured
/// one. A row therefore admits a client under no name that the query has not seen.
struct DatabaseIdentityRule: Sendable {
    private let identity: LoginQuery.Placeholder?
    private let onlyTenant: TenantName?
    private var rule: TenantRule
    /// Shared by all clients without rules.
    private let grant: LoginGrant

    init(_ configuration: Configuration, _ query: LoginQuery) throws(PolicyFileError) {
        identity = query.identity
        onlyTenant = configuration.authentication.postgres.onlyTenant
        rule = configuration.tenancy.rule
        // Without certificates, the map is meant for tokens and callbacks.
        if rule.fromCertificate == .none { rule.map = TenantMap() }
        grant = try LoginGrant(
            source: PostgresConfiguration.source, expiry: nil, rules: nil, origin: "")
    }

    /// Returns nil if the client lacks the value by which the query finds it.
    func principal(_ request: AuthenticationRequest) throws(AuthenticationRefusal) -> Principal? {
        guard let user = user(request), !user.isEmpty else { return nil }
        guard !user.utf8.contains(where: { $0 < 0x20 || $0 == 0x7F }) else {
            throw .badUserOrPassword("the user name has control characters")
        }
        guard let onlyTenant else {
            return try grant.principal(user: user, stated: .unstated, by: .database, request, rule)
        }
        var placed = request
        if !rule.hasCertifiedValue(request) {
            placed.listenerTenant = request.listenerTenant ?? onlyTenant
        }
        let principal = try grant.principal(
            user: user, stated: .unstated, by: .databaseOfOneTenant, placed, rule)
        guard principal.tenant == onlyTenant else {
            throw .badUserOrPassword(
                "the listener or certificate names the tenant '\(principal.tenant.text)', but the "
                    + "users of the database belong to '\(onlyTenant.text)'"
            ).naming(option: PostgresConfiguration.group + ".tenant")
        }
        return principal
    }

    private func user(_ request: AuthenticationRequest) -> String? {
        switch identity {
        case .username:
            request.username.map { onlyTenant == nil ? rule.principal($0, request).user : $0 }
        case .clientid: request.clientID
        case .commonName: request.certificate?.commonName
        case .tenant, .peerhost, .listener, nil: nil
        }
    }
}
