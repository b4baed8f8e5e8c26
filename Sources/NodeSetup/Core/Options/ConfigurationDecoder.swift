import Base
import Policy

/// Merges all option sources into a configuration, and collects every error that it finds.
///
/// Sources are given in order of increasing precedence: file, environment, command line. A later
/// source overrides earlier ones option by option. If any source configures a client listener, the
/// default listeners are not started.
package struct ConfigurationDecoder {
    /// A configuration, with the origin of every value that was set explicitly.
    package struct Outcome: Sendable {
        package var configuration = Configuration()
        /// The origin of each option, by full path. An option without an entry has its default
        /// value.
        package var origins: [String: OptionOrigin] = [:]
        package var warnings: [OptionError] = []
        package var errors: [OptionError] = []
    }

    private var outcome = Outcome()
    private var listeners: [ListenerDraft] = []

    /// A listener whose options are still being collected. Its kind may be the last option to
    /// arrive.
    private struct ListenerDraft {
        var name: String
        var mark: OptionOrigin
        var isOff = false
        var values: [(name: String, assignment: OptionAssignment)] = []
    }

    package static func decode(_ sources: [OptionValue]) -> Outcome {
        var decoder = ConfigurationDecoder()
        for source in sources {
            for assignment in decoder.flatten(source, path: []) { decoder.assign(assignment) }
        }
        decoder.finishListeners()
        decoder.deriveDefaults()
        decoder.outcome.configuration.admin.protectsLogins =
            !decoder.outcome.configuration.isAnonymousOnly
        decoder.outcome.configuration.authentication.isExplicit =
            decoder.outcome.origins["authentication.order"] != nil
            || decoder.outcome.origins["authentication.anonymous"] != nil
        decoder.check()
        return decoder.outcome
    }

    /// A `/` in a mosquitto user name is an ordinary character, unless tenants are configured.
    private mutating func deriveDefaults() {
        let isExplicit = outcome.origins["tenancy.fromUsername"] != nil
        outcome.configuration.tenancy.isFromUsernameExplicit = isExplicit
        let tenancy = outcome.configuration.tenancy
        guard outcome.configuration.authorisation.format == .mosquitto,
            !isExplicit, tenancy.tenants.isEmpty,
            tenancy.unknown == .accept
        else { return }
        outcome.configuration.tenancy.fromUsername = false
    }

    private mutating func fail(_ mark: OptionOrigin, _ problem: String) {
        outcome.errors.append(OptionError(mark, problem))
    }

    private mutating func flatten(_ value: OptionValue, path: [String]) -> [OptionAssignment] {
        switch value {
        case .scalar(let text, let mark):
            let isMissing = text.allSatisfy(\.isWhitespace)
            let leaf = OptionLeaf.scalar(isMissing ? "" : text)
            return [OptionAssignment(path: path, value: leaf, mark: mark, isMissing: isMissing)]
        case .cleared(let mark):
            return [OptionAssignment(path: path, value: .scalar(""), mark: mark)]
        case .map(let entries, let mark) where entries.isEmpty && !Self.isSection(path):
            return flatten(.scalar("", mark), path: path)
        case .list(let items, let mark):
            return [OptionAssignment(path: path, value: .list(items), mark: mark)]
        case .map(let entries, _):
            var seen: Set<ExactName> = []
            return entries.flatMap { entry -> [OptionAssignment] in
                if !seen.insert(ExactName(entry.name)).inserted {
                    fail(
                        entry.mark,
                        "'\((path + [entry.name]).joined(separator: "."))' appears twice"
                    )
                    return []
                }
                return flatten(entry.value, path: path + [entry.name])
            }
        }
    }

    /// Whether `{}` at this path is a section without options, and so changes nothing.
    private static func isSection(_ path: [String]) -> Bool {
        path == ["fsync"] || (path.count == 2 && path[0] == "listeners")
    }

    private mutating func assign(_ assignment: OptionAssignment) {
        guard let first = assignment.path.first else {
            if assignment.value.items.isEmpty { return }
            return fail(
                assignment.mark, "the configuration must be a mapping of option names to values")
        }
        switch (first, assignment.path.count) {
        case ("listeners", 2...): assignListener(assignment)
        case ("tenants", 2): declareTenant(assignment)
        case ("tenants", 3...): assignTenant(assignment)
        case ("tenantDefaults", 2): assignTenantDefault(assignment)
        case ("tenancy", 3...) where assignment.path[1] == "map": assignMapEntry(assignment)
        case ("fsync", 1): assignFsync(assignment)
        default: assignRow(assignment)
        }
    }

    /// Applies the shorthand `fsync: VALUE` to all stores.
    private mutating func assignFsync(_ assignment: OptionAssignment) {
        for row in OptionTable.rows where row.name.hasPrefix("fsync.") {
            var one = assignment
            one.path = row.name.split(separator: ".").map(String.init)
            assignRow(one)
        }
    }

    private mutating func assignRow(_ assignment: OptionAssignment) {
        let path = assignment.path.joined(separator: ".")
        guard let row = OptionTable.rows.first(where: { $0.name == path }) else {
            guard Self.groups.contains(path) else {
                return fail(assignment.mark, Self.unknown(path, among: Self.allNames))
            }
            if assignment.value.items.isEmpty { return }
            return fail(
                assignment.mark,
                "unknown option '\(path)': it is a group, and takes no value; write each of its "
                    + "options below it as 'NAME: VALUE', with a space after the colon")
        }
        if let problem = Self.emptyValueProblem(assignment, row, defaults: Configuration())
            ?? row.write(&outcome.configuration, assignment.value)
        {
            return fail(assignment.mark, "\(path): \(problem)")
        }
        outcome.origins[path] = assignment.mark
    }

    /// Rejects an empty value. An unset template variable leaves an empty value, which must not
    /// disable anything. Only an option that is unset by default may be cleared, and only
    /// explicitly.
    private static func emptyValueProblem<Root>(
        _ assignment: OptionAssignment, _ row: OptionRow<Root>, defaults: Root
    ) -> String? {
        guard assignment.value == .scalar("") else { return nil }
        let standard = row.read(defaults)
        if standard.isEmpty, !assignment.isMissing { return nil }
        let problem = "the value is empty; give \(row.valid), or remove the option"
        return standard.isEmpty ? problem + " (\(standard.text) unsets it explicitly)" : problem
    }

    /// The names of option groups. An empty group in a file is not an error.
    private static let groups: Set<String> = Set(
        OptionTable.rows.compactMap { $0.name.split(separator: ".").dropLast().first }
            .map(String.init) + ["listeners", "tenants", "tenantDefaults"])

    private static let allNames =
        OptionTable.rows.map(\.name) + ["listeners", "tenants", "tenantDefaults", "fsync"]

    private static func unknown(_ path: String, among names: [String]) -> String {
        let parts = path.split(separator: ".").map(String.init)
        let firsts = Set(names.compactMap { $0.split(separator: ".").first.map(String.init) })
        let near =
            EditDistance.closest(to: path, in: names)
            ?? names.first { $0.split(separator: ".").last.map(String.init) == parts.last }
            ?? parts.first.flatMap { EditDistance.closest(to: $0, in: firsts.sorted()) }
        return "unknown option '\(path)'" + (near.map { "; did you mean '\($0)'?" } ?? "")
    }
}

/// Tenants.
extension ConfigurationDecoder {
    private mutating func tenantName(_ text: String, _ mark: OptionOrigin) -> TenantName? {
        if let name = TenantName(text) { return name }
        fail(
            mark,
            "'\(text)' is not a valid tenant name; use 1 to 64 letters, digits, '-', '_' and '.'")
        return nil
    }

    /// `acme:` or `acme: {}` configures a tenant with the default settings.
    private mutating func declareTenant(_ assignment: OptionAssignment) {
        guard let name = tenantName(assignment.path[1], assignment.mark) else { return }
        guard assignment.value.isEmpty || assignment.value == .scalar("{}") else {
            return fail(
                assignment.mark, "tenants.\(name): must be empty or contain settings as NAME: VALUE"
            )
        }
        guard outcome.configuration.tenancy.tenants[name] == nil else { return }
        outcome.configuration.tenancy.tenants[name] = TenantOverrides()
    }

    private mutating func assignTenant(_ assignment: OptionAssignment) {
        let text = assignment.path[1..<(assignment.path.count - 1)].joined(separator: ".")
        guard let name = tenantName(text, assignment.mark) else { return }
        var overrides = outcome.configuration.tenancy.tenants[name] ?? TenantOverrides()
        if set(assignment, in: &overrides, path: "tenants.\(name)") {
            outcome.configuration.tenancy.tenants[name] = overrides
        }
    }

    /// `--set` splits a value such as `Acme Inc.` at its dots.
    private mutating func assignMapEntry(_ assignment: OptionAssignment) {
        let value = assignment.path[2...].joined(separator: ".")
        let tenant = if case .scalar(let text) = assignment.value { text } else { "" }
        if let problem = outcome.configuration.tenancy.map.set(value, to: tenant) {
            return fail(assignment.mark, "tenancy.map: \(problem)")
        }
        outcome.origins["tenancy.map"] = assignment.mark
    }

    private mutating func assignTenantDefault(_ assignment: OptionAssignment) {
        var overrides = outcome.configuration.tenancy.defaults
        if set(assignment, in: &overrides, path: "tenantDefaults") {
            outcome.configuration.tenancy.defaults = overrides
        }
    }

    private mutating func set(
        _ assignment: OptionAssignment, in overrides: inout TenantOverrides, path: String
    ) -> Bool {
        do throws(SettingError) {
            let row = try SettingTable.row(named: assignment.path.last ?? "")
            guard let text = Self.settingText(assignment, row) else {
                let problem = assignment.isMissing ? "the value is empty" : "a list is not allowed"
                fail(assignment.mark, "\(path).\(row.name): \(problem); must be \(row.validText)")
                return false
            }
            try overrides.set(row.name, to: text)
            outcome.origins["\(path).\(row.name)"] = assignment.mark
            return true
        } catch {
            fail(assignment.mark, "\(path): \(error)")
            return false
        }
    }

    /// Returns the setting's value as text. Returns nil if the value is missing, or if it is a list
    /// and the setting does not take a list.
    private static func settingText(_ assignment: OptionAssignment, _ row: SettingRow) -> String? {
        if assignment.isMissing { return nil }
        if row.isList { return assignment.value.items.joined(separator: ",") }
        guard case .scalar(let text) = assignment.value else { return nil }
        return text
    }
}

/// Listeners.
extension ConfigurationDecoder {
    private mutating func assignListener(_ assignment: OptionAssignment) {
        let name = assignment.path[1]
        let position: Int
        if let known = listeners.firstIndex(where: { $0.name == name }) {
            position = known
        } else {
            guard !name.isEmpty, name.utf8.count <= 64, name.utf8.allSatisfy(TenantName.isAllowed)
            else {
                return fail(
                    assignment.mark,
                    "'\(name)' is not a valid listener name; use 1 to 64 letters, digits, '-', "
                        + "'_' and '.'")
            }
            position = listeners.count
            listeners.append(ListenerDraft(name: name, mark: assignment.mark))
        }
        if assignment.path.count == 2 {
            if case .scalar(let text) = assignment.value, Units.flag(text) == false {
                listeners[position].isOff = true
            } else {
                listeners[position].isOff = false
                listeners[position].values.append(("address", assignment))
            }
            return
        }
        let option = assignment.path[2...].joined(separator: ".")
        guard OptionTable.listenerRows.contains(where: { $0.name == option }) else {
            let names = OptionTable.listenerRows.map(\.name)
            return fail(
                assignment.mark, "listeners.\(name): " + Self.unknown(option, among: names))
        }
        listeners[position].isOff = false
        listeners[position].values.append((option, assignment))
    }

    /// Builds the final list of listeners. The default listeners are added only if no client
    /// listener is configured. Even then, a default listener is left out if a source mentions its
    /// name or configures another listener of the same kind.
    private mutating func finishListeners() {
        for draft in listeners where !draft.isOff { finish(draft) }
        let named = outcome.configuration.listeners
        if named.contains(where: { $0.kind.isForClients }) { return }
        let standard = ListenerConfiguration.standard.filter { listener in
            !listeners.contains { $0.name == listener.name }
                && !named.contains { $0.kind == listener.kind }
        }
        outcome.configuration.listeners = standard + named
    }

    private mutating func finish(_ draft: ListenerDraft) {
        let said = draft.values.last { $0.name == "kind" }?.assignment
        var kindName = draft.name
        if let said, case .scalar(let text) = said.value { kindName = text }
        guard let kind = ListenerConfiguration.Kind(rawValue: kindName) else {
            let names = ListenerConfiguration.Kind.allCases.map(\.rawValue)
            return fail(
                said?.mark ?? draft.mark,
                "listeners.\(draft.name): set kind to one of " + names.joined(separator: ", "))
        }
        var listener = ListenerConfiguration(name: draft.name, kind: kind)
        let defaults = listener
        for (name, assignment) in draft.values {
            let mark = assignment.mark
            guard let row = OptionTable.listenerRows.first(where: { $0.name == name }) else {
                continue
            }
            if let problem = Self.emptyValueProblem(assignment, row, defaults: defaults)
                ?? row.write(&listener, assignment.value)
            {
                fail(mark, "listeners.\(draft.name).\(name): \(problem)")
            }
            outcome.origins["listeners.\(draft.name).\(name)"] = mark
        }
        outcome.configuration.listeners.append(listener)
        outcome.origins["listeners.\(draft.name)"] = draft.mark
    }
}

/// Validation that involves several options.
extension ConfigurationDecoder {
    private mutating func check() {
        let configuration = outcome.configuration
        for listener in configuration.listeners { check(listener) }
        checkAddresses(configuration.listeners)
        checkKinds(configuration.listeners)
        let authentication = configuration.authentication
        if authentication.order.isEmpty {
            fail(
                origin("authentication.order"),
                "authentication.order: must list at least one method")
        }
        if configuration.loginMethods.contains(.password), authentication.passwordFile.isEmpty {
            fail(
                origin("authentication.order"),
                "authentication.passwordFile: is required when authentication.order contains "
                    + "'password'")
        }
        if !authentication.passwordFile.isEmpty, !configuration.loginMethods.contains(.password) {
            fail(
                origin("authentication.passwordFile"),
                "authentication.order: add 'password'; otherwise the password file is never used")
        }
        warnIfCleared(
            "authorisation.file", configuration.authorisation.file, "everything is allowed")
        warnIfCleared("authentication.banFile", authentication.banFile, "no client is banned")
        warnIfCleared(
            "authorisation.http.url", configuration.authorisation.http.url, "no callback is asked")
        if configuration.loginMethods.contains(.postgres) {
            let (group, options) = (PostgresConfiguration.group, authentication.postgres)
            warnIfCleared(group + ".rulesQuery", options.rulesQuery, "no rules are read")
            warnIfCleared(group + ".tenant", options.tenant, "it selects no tenant")
        }
        for (option, problem) in ExternalAccessRules.problems(configuration) {
            fail(origin(option), problem)
        }
        checkTenants(configuration.tenancy)
        if configuration.tenancy.fromCertificate == .authority,
            configuration.tenancy.map.byAuthority == nil
        {
            fail(
                origin("tenancy.fromCertificate"),
                "tenancy.map: must give one tenant to each CA, by " + CertificateFingerprint.form)
        }
        outcome.warnings += TenancyWarnings.all(configuration, outcome.origins)
        checkKeys(configuration)
        let problems =
            ClusterRules.problems(configuration) + ProxyCertificateRules.problems(configuration)
        for (option, problem) in problems {
            fail(origin(option), problem)
        }
        guard !configuration.cluster.role.servesClients else { return }
        // These are no errors, so that nodes of all roles can share one file.
        outcome.configuration.listeners.removeAll { $0.kind.isForClients }
        outcome.configuration.cluster.clientAddress = ""
    }

    /// Warns if an option was explicitly set to `""`, because an unset template variable inside
    /// quotes has the same result.
    private mutating func warnIfCleared(_ path: String, _ value: String, _ effect: String) {
        guard value.isEmpty, let mark = outcome.origins[path] else { return }
        outcome.warnings.append(
            OptionError(mark, "\(path): is empty, so \(effect); remove it if that is intended"))
    }

    private func origin(_ path: String) -> OptionOrigin { outcome.origins[path] ?? .builtIn }

    private mutating func check(_ listener: ListenerConfiguration) {
        let path = "listeners.\(listener.name)"
        let mark = origin(path)
        warnIfCleared("\(path).tenant", listener.tenant, "the listener selects no tenant")
        if let mark = outcome.origins["\(path).authentication"], listener.authentication.isEmpty {
            outcome.warnings.append(
                OptionError(
                    mark, "\(path).authentication: is empty, so authentication.order applies"))
        }
        if !listener.authentication.isEmpty, !listener.kind.isForClients {
            fail(mark, "\(path).authentication: applies only to listeners for MQTT clients")
        }
        if listener.usesTLS {
            if listener.certificates.isEmpty {
                fail(mark, "\(path).certificates: is required for TLS")
            }
            if listener.certificates.count != listener.keys.count {
                fail(mark, "\(path).keys: must list one key per certificate")
            }
            if listener.clientCertificate != .none, listener.authorities.isEmpty {
                fail(mark, "\(path).authorities: is required to verify client certificates")
            }
        } else if !listener.certificates.isEmpty {
            fail(mark, "\(path).certificates: a listener of kind \(listener.kind) has no TLS")
        } else if listener.clientCertificate == .required, listener.certificateDemand != .required {
            fail(
                origin("\(path).clientCertificate"),
                "\(path).clientCertificate: the listener has no TLS, so it cannot require a "
                    + "certificate; give it TLS, use proxyCertificate, or remove the option")
        }
        let isForNodes = listener.kind == .links || listener.kind == .gossip
        if !isForNodes, listener.endpoint.literal == nil {
            fail(mark, "\(path).address: must be an IP address; only links and gossip take a name")
        }
        if isForNodes, listener.proxyProtocol {
            fail(mark, "\(path).proxyProtocol: nodes connect directly and send no PROXY header")
        } else if listener.proxyProtocol, listener.trustedNetworks.isEmpty {
            fail(
                mark,
                "\(path).trustedNetworks: is required with proxyProtocol; list the proxies to "
                    + "trust")
        }
    }

    /// The API grants full control, so an HTTP listener that is reachable from other hosts requires
    /// API keys.
    private mutating func checkKeys(_ configuration: Configuration) {
        guard configuration.admin.apiKeyFile.isEmpty else { return }
        for listener in configuration.listeners
        where listener.kind == .http && !listener.address.isLocal {
            let path = "listeners.\(listener.name)"
            fail(
                origin(path),
                "\(path).address: a non-loopback address requires admin.apiKeyFile; create a key "
                    + "with 'apus apikey FILE NAME'")
        }
    }

    private mutating func checkAddresses(_ listeners: [ListenerConfiguration]) {
        var users: [String: String] = [:]
        for listener in listeners {
            if case .ip(_, port: 0) = listener.address { continue }
            // Gossip also uses UDP, but it still needs a port of its own.
            if let other = users.updateValue(listener.name, forKey: listener.endpoint.canonical) {
                fail(
                    origin("listeners.\(listener.name).address"),
                    "listeners.\(listener.name).address: is already used by listener '\(other)'")
            }
        }
    }

    private mutating func checkKinds(_ listeners: [ListenerConfiguration]) {
        let servesClients = outcome.configuration.cluster.role.servesClients
        if servesClients, !listeners.contains(where: { $0.kind.isForClients }) {
            let mark = self.listeners.first { $0.isOff }?.mark ?? .builtIn
            fail(
                mark,
                "listeners: no listener accepts MQTT clients; add a tcp, tls, ws or wss listener")
        }
        for kind in [ListenerConfiguration.Kind.links, .gossip] {
            for other in listeners.filter({ $0.kind == kind }).dropFirst() {
                fail(
                    origin("listeners.\(other.name)"),
                    "listeners.\(other.name): a node can have only one listener of kind \(kind)")
            }
        }
        if let gossip = listeners.first(where: { $0.kind == .gossip }),
            !listeners.contains(where: { $0.kind == .links })
        {
            fail(
                origin("listeners.\(gossip.name)"),
                "listeners.links: is required together with listener \(gossip.name)")
        }
    }

    private mutating func checkTenants(_ tenancy: Configuration.Tenancy) {
        let base = tenancy.defaults.applied(to: .standard)
        report(tenancy.defaults.check(), "tenantDefaults")
        for (name, overrides) in tenancy.tenants.sorted(by: { $0.key < $1.key }) {
            report(overrides.check(over: base), "tenants.\(name)")
        }
        if tenancy.tenants.count > TenantTable.maximumTenants {
            fail(.builtIn, "tenants: at most \(TenantTable.maximumTenants) can be configured")
        }
    }

    private mutating func report(_ found: (errors: [String], warnings: [String]), _ path: String) {
        guard !found.errors.isEmpty || !found.warnings.isEmpty else { return }
        let mark =
            outcome.origins.filter { $0.key.hasPrefix(path + ".") }
            .min { $0.key < $1.key }?.value ?? .builtIn
        for error in found.errors { fail(mark, "\(path): \(error)") }
        outcome.warnings += found.warnings.map { OptionError(mark, "\(path): \($0)") }
    }
}
