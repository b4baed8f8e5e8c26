/// The checks of `authentication.postgres` that need no file and no server.
package enum PostgresRules {
    /// A problem with the name of its option, without the group.
    private typealias Finding = (name: String, text: String)

    private static let group = PostgresConfiguration.group

    /// Returns each error with the option whose origin it is reported at.
    static func problems(_ configuration: Configuration) -> [(option: String, problem: String)] {
        let (options, order) = (configuration.authentication.postgres, "authentication.order")
        guard configuration.loginMethods.contains(.postgres) else {
            if options.address.isEmpty, options.query.isEmpty, options.rulesQuery.isEmpty {
                return []
            }
            return [(order, "\(order): add 'postgres'; otherwise \(group) is never used")]
        }
        let required = [
            ("address", options.address.joined()), ("database", options.database),
            ("user", options.user), ("query", options.query),
        ]
        let missing = required.filter(\.1.isEmpty).map {
            (order, "\(group).\($0.0): is required when \(order) contains 'postgres'")
        }
        let findings = tlsProblems(options) + queryProblems(options)
        return missing + findings.map { ("\(group).\($0.name)", "\(group).\($0.name): \($0.text)") }
    }

    private static func tlsProblems(_ options: PostgresConfiguration) -> [Finding] {
        guard options.usesTLS else {
            return [
                ("authoritiesFile", options.authoritiesFile), ("serverName", options.serverName),
                ("certificateFile", options.certificateFile), ("keyFile", options.keyFile),
            ].filter { !$0.1.isEmpty }.map { ($0.0, "needs 'tls: true'") }
        }
        if options.certificateFile.isEmpty == options.keyFile.isEmpty { return [] }
        return options.keyFile.isEmpty
            ? [("certificateFile", "needs keyFile")] : [("keyFile", "needs certificateFile")]
    }

    private static func queryProblems(_ options: PostgresConfiguration) -> [Finding] {
        var findings: [Finding] = []
        func parse(_ name: String, _ text: String) -> LoginQuery? {
            do {
                return text.isEmpty ? nil : try LoginQuery(text)
            } catch {
                findings.append((name, error.text))
                return nil
            }
        }
        let rules = parse("rulesQuery", options.rulesQuery)
        guard let query = parse("query", options.query) else { return findings }
        if query.identity == nil {
            findings.append(("query", "must use ${username}, ${clientid} or ${cert_common_name}"))
        }
        if query.uses(.tenant), !options.tenant.isEmpty {
            findings.append(("tenant", "cannot be combined with ${tenant} in query; remove one"))
        }
        if rules?.uses(.username) == true, !query.uses(.username) {
            findings.append(
                ("rulesQuery", "uses ${username}, which query does not verify; use it there too"))
        }
        return findings
    }

    /// Warnings about options that are valid but probably unsafe.
    static func warnings(_ configuration: Configuration) -> [String] {
        let options = configuration.authentication.postgres
        var warnings: [String] = []
        let others = configuration.clientListeners.flatMap {
            configuration.authentication(of: $0).order.filter { $0 != .postgres }.map(\.rawValue)
        }
        if !options.rulesQuery.isEmpty, !others.isEmpty { warnings.append(uncovered(others)) }
        if !options.usesTLS, !options.address.allSatisfy(isLocal) {
            warnings.append(
                "\(group) has no TLS with a verified server, so anyone on the network path can "
                    + "read and forge password hashes; set 'tls: true'")
        }
        if options.onlyTenant == nil, let rules = try? LoginQuery(options.rulesQuery),
            rules.identity != nil, !rules.uses(.tenant)
        {
            warnings.append(
                "\(group).rulesQuery does not use ${tenant}, so equal names in different tenants "
                    + "share their rules")
        }
        let usesID = [options.query, options.rulesQuery].map {
            (try? LoginQuery($0))?.uses(.clientid)
        }
        if usesID == [false, true] {
            warnings.append(
                "\(group).rulesQuery uses ${clientid}, which query does not verify, so a user can "
                    + "choose the ID of another client")
        }
        return warnings
    }

    /// Says that the rows do not apply to the clients of these login methods.
    package static func uncovered(_ methods: [String]) -> String {
        "the rows of \(group).rulesQuery restrict only the method postgres; clients of "
            + "\(Set(methods).sorted().joined(separator: ", ")) may use every topic that the rule "
            + "file and the stored rules allow"
    }

    private static func isLocal(_ address: String) -> Bool {
        ["localhost:", "127.0.0.1:", "[::1]:"].contains {
            (address.lowercased() + ":").hasPrefix($0)
        }
    }
}
