import Base

/// Explains what this node's `AccessControl` does with a client. It changes nothing, verifies no
/// password and calls no outside service. A value that any thread may use.
package struct AccessInspector: Sendable {
    package var rule = TenantRule()
    package var certificateUser = CertificateUserField.commonName
    /// Whether a token or a callback can give a login its tenant and further rules.
    package var hasExternalLogins = false
    package var usesCertificateLogins = false
    package var hasCallback = false
    /// Whether `anonymous` is the only method, so that a client may claim most names.
    package var isAnonymousOnly = false
    package var fileRules: AccessTable?
    package var deniedPublish = DeniedPublish.auto
    /// The names of the node's listeners for clients.
    package var listeners: [String] = []
    package var listenerRenames = ListenerRenames()
    package var fileBans = BanTable()
    /// Whether the password file has a user name.
    package var isInPasswordFile: @Sendable (String) -> Bool = { _ in false }
    private let store: ConfigurationStore

    /// The view of a node without files.
    package init(store: ConfigurationStore) { self.store = store }

    // MARK: Logins

    /// The tenant that a login would get. `isEvident` is false if that tenant does not exist, or is
    /// only the default, so that the client may belong to another one.
    package func claimedTenant(
        of request: AuthenticationRequest
    ) -> (name: TenantName, isEvident: Bool) {
        let name = request.username ?? ""
        let (principal, stored) = (rule.principal(name, request), store.snapshot)
        let tenant = principal.tenant
        let isCertified = principal.login?.tenantValue.flatMap(rule.map.tenant(for:)) == tenant
        let hasPrefix = rule.fromUsername && TenantName.split(name)?.tenant == tenant
        if !isCertified, !hasPrefix, hasExternalLogins || rule.fromCertificate != .none {
            return (tenant, false)
        }
        // The next tenant of that name must not see the refusals of the former one's clients.
        if stored.isDeleted(tenant) { return (tenant, false) }
        let isUser =
            stored.fingerprint(of: principal.user, in: tenant) != nil
            || isInPasswordFile(name)
        let isNamed = hasPrefix || request.listenerTenant == tenant
        let exists = store.tenants.isKnown(tenant) || stored.hasUsers(in: tenant)
        return (tenant, isCertified || isUser || isNamed && exists)
    }

    /// The tenant and user that the request's certificate names. `isAdmissible` is false if a valid
    /// certificate with these names would not lead to that tenant either.
    package func certificateLogin(
        _ request: AuthenticationRequest
    ) -> (principal: Principal, isAdmissible: Bool) {
        let name = request.certificate.map(certificateUser.user) ?? ""
        let principal = rule.principal(name, request, method: .certificate)
        // Otherwise the login that would have followed names the tenant.
        let isNamed = rule.hasCertifiedValue(request) || usesCertificateLogins
        return (principal, isNamed && rule.refusal(of: principal, request) == nil)
    }

    /// A client that has logged in as `login`. `tenant` applies unless that name has a prefix.
    package func identity(
        login: String, in tenant: TenantName, clientID: String, address: IPAddress?,
        listener: String = ""
    ) -> ClientIdentity {
        let prefixed = rule.fromUsername ? TenantName.split(login) : nil
        var principal = Principal(tenant: prefixed?.tenant ?? tenant, user: prefixed?.user ?? login)
        principal.login = Login(
            name: login, method: .anonymous, prefixNamesTenant: rule.fromUsername)
        return ClientIdentity(principal, clientID: clientID, address: address, listener: listener)
    }

    // MARK: Bans

    package func isBannedInFile(_ client: ClientIdentity, _ now: WallTime) -> Bool {
        fileBans.bans(client, now)
    }

    package func storedBans(of client: ClientIdentity, _ now: WallTime) -> [StoredBan] {
        let stored = store.snapshot
        guard stored.count(of: .ban) > 0 else { return [] }
        var targets: [StoredBan.Target] = [.client(client.clientID), .user(client.user)]
        targets += client.qualifiedNames.map { .user($0.text) }
        if let address = client.address {
            targets += (0...128).compactMap { count in
                IPNetwork(address: address.prefix(count), prefixCount: count).map { .network($0) }
            }
        }
        return [client.tenant, nil].flatMap { tenant in
            targets.compactMap { stored.ban($0, in: tenant)?.record }
                .filter { now < $0.until && $0.origin?.mayMatch(client) != false }
        }
    }

    // MARK: Rules

    /// The loops blame the rule file for every denial. This names the other possible sources.
    package func namingRuleSets(in cause: EventCause, of tenant: String) -> EventCause {
        guard cause.blamesRules else { return cause }
        let stored = store.ruleTables
        var sets = stored[nil] == nil ? [] : ["the cluster"]
        if let name = TenantName(tenant), stored[name] != nil { sets.append("the tenant") }
        var sources = sets.isEmpty ? [] : ["the stored rules of " + sets.joined(separator: " and ")]
        if hasExternalLogins {
            sources.append("any rules from the login's database, token or service")
        }
        if hasCallback { sources.append("authorisation.http") }
        guard !sources.isEmpty else { return cause }
        var named = cause
        named.text += fileRules == nil ? "; see" : "; see also"
        named.text += " " + sources.joined(separator: ", and ")
        if fileRules == nil { named.options.removeFirst() }
        return named
    }

    package var hasRules: Bool { fileRules != nil || !store.ruleTables.isEmpty }

    /// What to tell the author of the stored rules of `owner`, or with nil of the cluster's. Slow.
    /// A tenant's own key must not learn the topics of the other sets.
    package func warnings(about table: AccessTable, of owner: TenantName?, seesCluster: Bool)
        -> [String]
    {
        table.warnings(path: "rules", listeners: listeners)
            + RuleSetReview(table, of: owner, self, store.ruleTables)
            .warnings(mayQuoteOthers: seesCluster)
    }

    /// The rules that are in force for a client.
    package func trial(of client: ClientIdentity) -> RuleTrial {
        var trial = RuleTrial(listenerRenames.applied(to: client))
        let stored = store.ruleTables
        trial.tables[.file] = fileRules
        trial.tables[.cluster] = stored[nil]?.table
        trial.tables[.tenant] = stored[client.tenant]?.table
        return trial
    }
}

extension EventCause {
    package var blamesRules: Bool { options.first == "authorisation.file" }
}
