import Policy

/// Tells the operator who gains access because a reloaded configuration lacks something.
package enum LiftedRestrictions {
    /// An option whose default restricts less than any other value.
    private struct Restriction {
        let option: String
        /// The login method that the option belongs to.
        var method: Configuration.AuthenticationMethod?
        let effect: String
    }

    private static let restrictions =
        [
            Restriction(option: "authorisation.file", effect: "its rules no longer apply"),
            Restriction(option: "authorisation.http.url", effect: "no callback denies an action"),
            Restriction(option: "authentication.banFile", effect: "its bans no longer apply"),
            Restriction(
                option: "authentication.refuseEmptyPassword", effect: "empty passwords are accepted"
            ),
            Restriction(option: "tenancy.unknown", effect: "clients of any tenant are accepted"),
            Restriction(
                option: "tenancy.required", effect: "clients without a tenant are accepted"),
            Restriction(option: "tenancy.map", effect: "it no longer limits the tenants"),
            Restriction(
                option: "tenancy.fromCertificate", effect: "certificates no longer fix the tenant"),
        ]
        + of(.jwt, ["audience", "issuer", "requiredClaims"], "tokens are no longer checked for it")
        + of(.jwt, ["tenantClaim", "rulesClaim"], "that claim no longer confines clients")
        + of(.http, ["tenantField", "rulesField"], "that field no longer confines clients")
        + of(.postgres, ["tenant", "rulesQuery"], "it no longer confines the database's users")

    private static func of(
        _ method: Configuration.AuthenticationMethod, _ names: [String], _ effect: String
    ) -> [Restriction] {
        names.map {
            Restriction(
                option: "authentication.\(method.rawValue).\($0)", method: method, effect: effect)
        }
    }

    /// The options that are watched, for tests.
    package static var options: [String] { restrictions.map(\.option) }

    package static func all(from old: Configuration, to new: Configuration, requiresLogins: Bool)
        -> [String]
    {
        var found = removedOptions(from: old, to: new)
        if !old.admin.apiKeyFile.isEmpty, !new.requiresAPIKey, !requiresLogins {
            found.append(
                "admin.apiKeyFile is no longer set, so every process on this host is an "
                    + "administrator")
        }
        if !old.isAnonymousOnly, new.isAnonymousOnly,
            !(requiresLogins && new.authentication.isDefault)
        {
            found.append(
                "anonymous is now the only login method, so a client can claim any name but that "
                    + "of a stored user, and gets its rights")
        }
        for listener in new.clientListeners {
            guard let before = old.clientListeners.first(where: { $0.name == listener.name }) else {
                continue
            }
            found += lifted(at: before, listener, old, new, requiresLogins: requiresLogins)
        }
        return found + removedMountPoints(from: old.tenancy, to: new.tenancy)
    }

    private static func removedOptions(from old: Configuration, to new: Configuration) -> [String] {
        restrictions.compactMap { restriction in
            guard restriction.method.map(new.loginMethods.contains) != false,
                let row = OptionTable.rows.first(where: { $0.name == restriction.option }),
                row.read(old) != row.read(new), row.read(new) == row.read(Configuration())
            else { return nil }
            return "\(restriction.option) has its default again, so \(restriction.effect)"
        }
    }

    private static func lifted(
        at before: ListenerConfiguration, _ after: ListenerConfiguration, _ old: Configuration,
        _ new: Configuration, requiresLogins: Bool
    ) -> [String] {
        var found: [String] = []
        if !old.authentication(of: before).order.contains(.anonymous),
            new.authentication(of: after).order.contains(.anonymous),
            !(requiresLogins && new.hasDefaultMethod(after))
        {
            found.append("listener \(after.name) now has the login method anonymous")
        }
        if !before.revocationLists.isEmpty, after.revocationLists.isEmpty {
            found.append(
                "listener \(after.name) has no revocationLists any more, so it accepts revoked "
                    + "certificates")
        }
        return found
    }

    private static func removedMountPoints(
        from old: Configuration.Tenancy, to new: Configuration.Tenancy
    ) -> [String] {
        func isConfined(_ tenant: TenantName?, _ tenancy: Configuration.Tenancy) -> Bool {
            let own = tenant.flatMap { tenancy.tenants[$0]?.mountPoints }
            return (own ?? tenancy.defaults.mountPoints)?.isEmpty == false
        }
        let named = old.tenants.filter { $0.value.mountPoints != nil }.keys.sorted()
        return ([nil] + named).filter { isConfined($0, old) && !isConfined($0, new) }.map {
            tenant in
            let section = tenant.map { "tenants.\($0)" } ?? "tenantDefaults"
            return "\(section).MountPoints is no longer set, so no prefix confines those clients"
        }
    }
}
