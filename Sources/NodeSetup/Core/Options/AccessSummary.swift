import Base

/// Describes who may connect and what they may do, for the start-up log and `apus check`.
package enum AccessSummary {
    /// Returns one line about authentication and one about authorization.
    package static func lines(_ configuration: Configuration) -> [String] {
        let authentication = configuration.authentication
        func describe(_ method: Configuration.AuthenticationMethod) -> String {
            switch method {
            case .password: "password (\(authentication.passwordFile))"
            case .store: "store"
            case .certificate: "certificate"
            case .jwt: "jwt"
            case .http: "http"
            case .postgres: "postgres"
            case .anonymous: "anonymous (\(authentication.anonymous.rawValue))"
            }
        }
        var methods = authentication.order.map(describe).joined(separator: ", ")
        for listener in configuration.listeners where !listener.authentication.isEmpty {
            methods += "; listener \(listener.name): "
            methods += listener.authentication.map(describe).joined(separator: ", ")
        }
        let bans = authentication.banFile.isEmpty ? "" : "; bans in \(authentication.banFile)"
        let rules = configuration.authorisation
        let hasCallback = !rules.http.url.isEmpty
        let hasRows = !authentication.postgres.rulesQuery.isEmpty
        return [
            "authentication: " + methods + bans,
            rules.file.isEmpty
                ? hasCallback
                    ? "authorisation: HTTP callback"
                    : "authorisation: none; every client may use every topic of its tenant, "
                        + "unless stored rules \(hasRows ? "or those of the database " : "")apply"
                : "authorisation: rules in \(rules.file) (\(rules.format.rawValue) format)"
                    + (hasCallback ? " and HTTP callback" : ""),
        ]
    }

    /// Returns warnings about listeners that reject every client, accept every client, or have
    /// options with no effect.
    package static func warnings(_ configuration: Configuration) -> [String] {
        configuration.listeners.flatMap { listener in
            [
                closedDefault(listener, configuration)
                    ?? admission(listener, configuration.authentication(of: listener)),
                unusedTLS(listener),
                proxiedAPI(listener, configuration),
            ].compactMap { $0 }
        } + unusedAnonymous(configuration) + ExternalAccessRules.warnings(configuration)
    }

    /// Returns the effects of a sound configuration that its author may not expect.
    package static func notes(_ configuration: Configuration) -> [String] {
        var notes = configuration.clientListeners.filter { listener in
            let namesUser = configuration.authentication(of: listener).order.contains(.certificate)
            return !listener.tenant.isEmpty && listener.certificateDemand != .none
                && (configuration.tenancy.fromCertificate != .none
                    || namesUser && configuration.tenancy.fromUsername)
        }.map {
            "listener \($0.name) refuses a certificate that names another tenant than "
                + "'\($0.tenant)'; for a mere default, use tenancy.fallback instead"
        }
        if configuration.loginMethods.contains(.http),
            configuration.authentication.http.cacheTime == .zero
        {
            notes.append(
                "every login asks the login service, because authentication.http.cacheTime is 0s")
        }
        if !configuration.authorisation.http.url.isEmpty {
            notes.append(
                "the authorisation callback is asked about every connect and subscription, and "
                    + "about the subscriptions of each resumed session; the messages of one that "
                    + "it denies are dropped")
        }
        if !configuration.admin.protectsLogins,
            configuration.listeners.contains(where: { $0.kind == .links })
        {
            notes += effectsOfOtherNodesLogins(configuration)
        }
        return notes
    }

    private static func effectsOfOtherNodesLogins(_ configuration: Configuration) -> [String] {
        let cause = "if any node of the cluster has logins, "
        var notes: [String] = []
        if !configuration.requiresAPIKey,
            configuration.listeners.contains(where: { $0.kind == .http })
        {
            notes.append(
                cause + "this node's API and /metrics require a key; first give scripts and "
                    + "scrapers a key from 'apus ctl keys create'")
        }
        if configuration.clientListeners.contains(where: configuration.hasDefaultMethod) {
            notes.append(
                cause + "this node refuses anonymous clients; to admit them, set "
                    + "authentication.order: [anonymous]")
        }
        return notes
    }

    /// On other addresses, the default admits nobody in any case.
    private static func closedDefault(
        _ listener: ListenerConfiguration, _ configuration: Configuration
    ) -> String? {
        guard listener.kind.isForClients, listener.address.isLocal,
            configuration.admin.protectsLogins, configuration.hasDefaultMethod(listener)
        else { return nil }
        return "listener \(listener.name) refuses anonymous clients, because another listener has "
            + "logins; set listeners.\(listener.name).authentication to [anonymous], or to login "
            + "methods"
    }

    private static func unusedAnonymous(_ configuration: Configuration) -> [String] {
        let standard = configuration.authentication
        let orders = [standard.order] + configuration.listeners.map(\.authentication)
        guard standard.anonymous == .everywhere, !orders.joined().contains(.anonymous) else {
            return []
        }
        return [
            "authentication.anonymous: everywhere has no effect; remove it, or add anonymous to "
                + "authentication.order"
        ]
    }

    private static func admission(
        _ listener: ListenerConfiguration, _ authentication: Configuration.Authentication
    ) -> String? {
        guard listener.kind.isForClients else { return nil }
        let order = authentication.order
        let isPublic = !listener.address.isLocal || listener.proxyProtocol
        if order.contains(.anonymous), authentication.anonymous == .everywhere {
            guard isPublic, listener.certificateDemand != .required else { return nil }
            return "anyone who reaches listener \(listener.name) may connect without a password "
                + "(authentication.anonymous: everywhere)"
        }
        if order.contains(.anonymous), !listener.address.isLocal {
            return exposedAnonymous(listener, isOnlyMethod: authentication.isOpen)
        }
        if order.contains(where: \.isExternal) { return nil }
        if order.contains(.store) { return nil }
        let asksCertificate = listener.certificateDemand != .none
        if order.contains(.password) || (order.contains(.certificate) && asksCertificate)
            || (order.contains(.anonymous) && !isPublic)
        {
            return nil
        }
        let clients = order.contains(.anonymous) ? "every client that is not local" : "every client"
        let remedy =
            asksCertificate
            ? "add certificate to authentication.order"
            : order.contains(.certificate)
                ? "it does not request a client certificate, which authentication.order requires"
                : "set authentication.order: [store] and add users with 'apus ctl users set', "
                    + "or set authentication.anonymous: everywhere"
        let option = "listeners.\(listener.name).authentication"
        let note = listener.authentication.isEmpty ? "" : " (\(option) replaces that order)"
        return "listener \(listener.name) refuses \(clients): \(remedy)\(note)"
    }

    private static func exposedAnonymous(_ listener: ListenerConfiguration, isOnlyMethod: Bool)
        -> String
    {
        let logins =
            listener.certificateDemand != .none
            ? "add certificate to authentication.order"
            : "set authentication.order: [store] and add users with 'apus ctl users set'"
        let option = "listeners.\(listener.name).authentication"
        let remedy = isOnlyMethod ? logins : "set \(option) to the other methods"
        let note = isOnlyMethod && !listener.authentication.isEmpty
        return "listener \(listener.name) refuses every \(isOnlyMethod ? "" : "anonymous ")client, "
            + "also from this machine, because it is not bound to loopback: \(remedy)"
            + (note ? " (\(option) replaces that order)" : "")
            + ", add a listener on 127.0.0.1 for local clients, or set authentication.anonymous: "
            + "everywhere"
    }

    private static func unusedTLS(_ listener: ListenerConfiguration) -> String? {
        guard !listener.usesTLS,
            listener.clientCertificate != .none || !listener.authorities.isEmpty
                || !listener.revocationLists.isEmpty
        else {
            return listener.isCompact && !listener.usesTLS
                ? "listener \(listener.name) has no TLS, so `compact` has no effect" : nil
        }
        return "listener \(listener.name) is of kind \(listener.kind) and has no TLS, so it checks "
            + "no client certificates"
    }

    private static func proxiedAPI(
        _ listener: ListenerConfiguration, _ configuration: Configuration
    ) -> String? {
        guard listener.kind == .http, !listener.trustedNetworks.isEmpty,
            !configuration.requiresAPIKey
        else { return nil }
        return
            "listener \(listener.name) serves only /healthz and /readyz through its proxy: the API "
            + "and /metrics need admin.apiKeyFile"
    }
}
