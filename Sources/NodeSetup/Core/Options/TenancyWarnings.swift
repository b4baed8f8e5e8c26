import Policy

/// Warns of options about identity that are valid, but do not have the effect that they suggest.
enum TenancyWarnings {
    static func all(
        _ configuration: Configuration, _ origins: [String: OptionOrigin]
    ) -> [OptionError] {
        let (tenancy, order) = (configuration.tenancy, configuration.loginMethods)
        var warnings = otherCases(tenancy, origins) + emptied(configuration, origins)
        func warn(_ option: String, unless isUsed: Bool, needs remedy: String) {
            guard !isUsed, let mark = origins[option] else { return }
            warnings.append(OptionError(mark, "\(option): has no effect without \(remedy)"))
        }
        warn(
            "tenancy.map",
            unless: tenancy.map.isEmpty || tenancy.fromCertificate != .none || order.contains(.jwt)
                || order.contains(.http),
            needs: "tenancy.fromCertificate, or jwt or http in authentication.order")
        warn(
            "authentication.certificateUser",
            unless: configuration.authentication.certificateUser == .commonName
                || order.contains(.certificate), needs: "certificate in authentication.order")
        for listener in configuration.listeners {
            warn(
                "listeners.\(listener.name).trustedForwarders",
                unless: listener.trustedForwarders.isEmpty || listener.kind.isWebSocket,
                needs: "the kind ws or wss")
        }
        return warnings + ignoredNames(configuration, origins)
            + unverifiedPrefixes(configuration, origins) + unknownListeners(configuration, origins)
    }

    /// A node that serves no clients may share the file, but not the listeners.
    private static func unknownListeners(
        _ configuration: Configuration, _ origins: [String: OptionOrigin]
    ) -> [OptionError] {
        guard configuration.cluster.role.servesClients else { return [] }
        let tenancy = configuration.tenancy
        let own = tenancy.tenants.sorted { $0.key < $1.key }.map { ("tenants.\($0.key)", $0.value) }
        return ([("tenantDefaults", tenancy.defaults)] + own).flatMap { path, overrides in
            MountedListeners(overrides.mountPoints ?? "")
                .warnings(among: configuration.clientListenerNames, of: "this node")
                .map { OptionError(origins[path + ".MountPoints"] ?? .builtIn, "\(path): \($0)") }
        }
    }

    /// A required field or a map makes the service name every tenant.
    private static func unverifiedPrefixes(
        _ configuration: Configuration, _ origins: [String: OptionOrigin]
    ) -> [OptionError] {
        let tenancy = configuration.tenancy
        guard configuration.doubtsServicePrefix,
            configuration.authentication.http.fields.tenant.isEmpty,
            tenancy.map.isEmpty || tenancy.fromCertificate != .none
        else { return [] }
        let text =
            "authentication.http: a user name such as acme/ann is refused unless the service "
            + "answers with 'tenant'; if it always does, set authentication.http.tenantField: "
            + "tenant; if it verifies the prefix, set tenancy.fromUsername: true; without tenants, "
            + "set that to false"
        return [OptionError(origins["authentication.http.url"] ?? .builtIn, text)]
    }

    /// The first listener with logins changes who the clients of the default listeners are.
    private static func ignoredNames(
        _ configuration: Configuration, _ origins: [String: OptionOrigin]
    ) -> [OptionError] {
        let listeners = configuration.clientListeners
        guard configuration.authentication.isOpen, !configuration.authentication.isDefault,
            let open = listeners.first(where: \.authentication.isEmpty),
            let strict = listeners.first(where: { $0.authentication.contains { $0 != .anonymous } })
        else { return [] }
        let path = "listeners.\(strict.name).authentication"
        guard let mark = origins[path] else { return [] }
        let text =
            "\(path): listener '\(open.name)' now ignores the user name and tenant that a client "
            + "only claims; if intended, give it 'authentication: [anonymous]'"
        return [OptionError(mark, text)]
    }

    /// Finds the checks that were set to `""`, as by an unset variable in a template.
    private static func emptied(
        _ configuration: Configuration, _ origins: [String: OptionOrigin]
    ) -> [OptionError] {
        let options = configuration.authentication
        let (jwt, fields) = (options.jwt, options.http.fields)
        let checks: [(Configuration.AuthenticationMethod, String, Bool)] = [
            (.jwt, "issuer", jwt.issuers.isEmpty), (.jwt, "audience", jwt.audiences.isEmpty),
            (.jwt, "requiredClaims", jwt.requiredClaims.isEmpty),
            (.jwt, "tenantClaim", jwt.claims.tenant.isEmpty),
            (.jwt, "rulesClaim", jwt.claims.rules.isEmpty),
            (.http, "userField", fields.user.isEmpty),
            (.http, "tenantField", fields.tenant.isEmpty),
            (.http, "rulesField", fields.rules.isEmpty),
        ]
        return checks.compactMap { method, name, isEmpty in
            let path = "authentication.\(method.rawValue).\(name)"
            guard isEmpty, configuration.loginMethods.contains(method), let mark = origins[path]
            else {
                return nil
            }
            return OptionError(
                mark, "\(path): is empty, so logins need no such value; remove it if intended")
        }
    }

    /// Finds the variables that configure a tenant whose name differs from another's only in case.
    private static func otherCases(
        _ tenancy: Configuration.Tenancy, _ origins: [String: OptionOrigin]
    ) -> [OptionError] {
        let groups = Dictionary(grouping: tenancy.tenants.keys.sorted()) { $0.text.lowercased() }
        return origins.compactMap { path, mark -> OptionError? in
            guard case .environment = mark, path.hasPrefix("tenants.") else { return nil }
            let name = path.split(separator: ".").dropFirst().dropLast().joined(separator: ".")
            guard let other = groups[name.lowercased()]?.first(where: { $0.text != name }) else {
                return nil
            }
            return OptionError(
                mark, "configures tenant '\(name)', not '\(other)'; tenant names distinguish case")
        }.sorted { $0.mark.text < $1.mark.text }
    }
}
