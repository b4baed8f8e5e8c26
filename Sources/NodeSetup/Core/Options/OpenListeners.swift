import Policy

/// The listeners for clients that a node has opened at its start. Until a restart, they keep their
/// names and addresses, even if a reloaded configuration renames, moves or removes them.
///
/// Invariant: a port gains anonymous clients or loses `deny` rules only if the configuration
/// still describes its address. It gains a login method only if the configuration also has the
/// `loginOptions` with which the port was opened.
struct OpenListeners {
    /// The options that need a restart, and decide with the login methods who gets in as whom.
    private static let loginOptions = OptionTable.listenerRows.filter {
        [
            "kind", "tenant", "clientCertificate", "proxyProtocol", "proxyCertificate",
            "trustedNetworks", "trustedForwarders", "origins", "userAsClientID",
        ].contains($0.name)
    }

    private struct Entry {
        /// As at the start, but with the login methods that are in force.
        var listener: ListenerConfiguration
        /// Its name in the last configuration that had its address.
        var configuredName: String
        /// See `Configuration.hasDefaultMethod`.
        var hasDefaultMethod: Bool
        var isConfigured = true
        /// The changed `loginOptions` for which other configured methods wait.
        var awaitedOptions: [String] = []
    }

    private var entries: [Entry]
    /// `authentication` of the last configuration.
    private var standard: Configuration.Authentication

    init(_ configuration: Configuration) {
        entries = configuration.clientListeners.map {
            Entry(
                listener: $0, configuredName: $0.name,
                hasDefaultMethod: configuration.hasDefaultMethod($0))
        }
        standard = configuration.authentication
    }

    func hasDefaultMethod(_ name: String) -> Bool {
        entries.contains { $0.hasDefaultMethod && $0.listener.name == name }
    }

    /// One sentence for each listener whose new login methods wait for a restart.
    var notices: [String] {
        entries.filter { !$0.awaitedOptions.isEmpty }.map { entry in
            let methods = entry.listener.authentication.map(\.rawValue).joined(separator: ", ")
            return "listener \(entry.listener.name) keeps its login methods (\(methods)) until a "
                + "restart applies its new \(entry.awaitedOptions.joined(separator: ", "))"
        }
    }

    /// Throws if a port that waits for a restart would be left without a login method.
    mutating func reload(_ configuration: Configuration) throws(PolicyFileError) {
        let configured = configuration.clientListeners
        for index in entries.indices {
            let open = entries[index].listener
            let successor = configured.first { $0.hasSocket(of: open) }
            entries[index].isConfigured = successor != nil
            entries[index].awaitedOptions = []
            if let successor {
                entries[index] = try following(entries[index], successor, in: configuration)
            } else {
                entries[index].listener.authentication = methods(ofLeftover: open, configuration)
                entries[index].listener.anonymous = narrowerAccess(of: open, configuration)
                let moved = configured.first { $0.name == open.name }
                if moved.map(configuration.hasDefaultMethod)
                    ?? configuration.authentication.isDefault
                {
                    entries[index].hasDefaultMethod = true
                }
            }
        }
        standard = configuration.authentication
    }

    /// Gives a port the methods of its successor, unless they rely on options that it lacks.
    private func following(
        _ old: Entry, _ successor: ListenerConfiguration, in configuration: Configuration
    ) throws(PolicyFileError) -> Entry {
        var entry = old
        entry.configuredName = successor.name
        entry.hasDefaultMethod = configuration.hasDefaultMethod(successor)
        entry.listener.authentication = successor.authentication
        entry.listener.anonymous = nil
        let awaited = Self.loginOptions.filter { $0.read(old.listener) != $0.read(successor) }
            .map(\.name)
        guard !awaited.isEmpty else { return entry }
        let wanted = configuration.authentication(of: successor)
        guard let kept = keptMethods(of: old.listener, until: successor, configuration) else {
            throw PolicyFileError(
                path: "listeners.\(old.listener.name)",
                problem: "has no login method that is safe until a restart applies its new "
                    + awaited.joined(separator: ", "),
                remedy: "restart the node; until then, all logins and rules stay as they were")
        }
        let access = narrowerAccess(of: old.listener, configuration)
        entry.listener.authentication = kept
        entry.listener.anonymous = access
        if kept != wanted.order || kept.contains(.anonymous) && access != wanted.anonymous {
            entry.awaitedOptions = awaited
        }
        return entry
    }

    /// The methods of a port that waits for a restart, or nil if none is usable and safe.
    /// The end of `anonymous` never waits, because the new rules are not meant for strangers.
    private func keptMethods(
        of open: ListenerConfiguration, until successor: ListenerConfiguration,
        _ configuration: Configuration
    ) -> [Configuration.AuthenticationMethod]? {
        let current = order(of: open)
        let wanted = configuration.authentication(of: successor).order
        // With required certificates, an anonymous client is no stranger.
        let isCertified = open.certificateDemand == .required
        let staysAnonymous =
            wanted.contains(.anonymous) && (isCertified || successor.certificateDemand != .required)
        guard current.contains(where: { $0 != .anonymous }) else {
            if staysAnonymous || isCertified { return current }
            return wanted.contains(.anonymous) ? nil : wanted
        }
        let kept = current.filter { method in
            switch method {
            case .store, .certificate: true
            case .anonymous: staysAnonymous
            case .password: !configuration.authentication.passwordFile.isEmpty
            case .jwt, .http, .postgres: configuration.loginMethods.contains(method)
            }
        }
        return kept.contains { $0 != .anonymous } ? kept : nil
    }

    private func order(of open: ListenerConfiguration) -> [Configuration.AuthenticationMethod] {
        open.authentication.isEmpty ? standard.order : open.authentication
    }

    private func narrowerAccess(of open: ListenerConfiguration, _ configuration: Configuration)
        -> Configuration.AnonymousAccess
    {
        let current = open.anonymous ?? standard.anonymous
        return current == .loopback ? current : configuration.authentication.anonymous
    }

    /// The methods of a port that the configuration no longer describes. It admits anonymous
    /// clients only if both the old and the new configuration do. Empty stands for the standard.
    private func methods(ofLeftover open: ListenerConfiguration, _ configuration: Configuration)
        -> [Configuration.AuthenticationMethod]
    {
        let moved = configuration.clientListeners.first { $0.name == open.name }
        let new = moved.map(configuration.authentication(of:)) ?? configuration.authentication
        if new.order.contains(.anonymous) { return order(of: open) }
        return moved?.authentication ?? open.authentication.filter { $0 != .anonymous }
    }

    /// Returns the configuration with the login methods of the open listeners, under their names.
    func applied(to configuration: Configuration) -> Configuration {
        var result = configuration
        result.listeners.removeAll { other in entries.contains { $0.listener.name == other.name } }
        result.listeners = entries.map(\.listener) + result.listeners
        return result
    }

    func renames(in configuration: Configuration) -> ListenerRenames {
        var renames = ListenerRenames()
        for entry in entries where entry.configuredName != entry.listener.name {
            renames.add(
                entry.listener.name, as: entry.configuredName,
                isOldNameTaken: configuration.clientListenerNames.contains(entry.listener.name))
        }
        return renames
    }

    /// Throws if a new rule file drops a denial of a listener that is open, but not configured.
    func requireDenials(of old: AccessTable?, in new: AccessTable?, path: String)
        throws(PolicyFileError)
    {
        for entry in entries where !entry.isConfigured {
            let names = [entry.listener.name, entry.configuredName]
            let wanted = ListenerDenials(of: old, at: names)
            if ListenerDenials(of: new, at: names).keeps(wanted) { continue }
            throw PolicyFileError(
                path: path.isEmpty ? "authorisation.file" : path,
                problem: "lacks deny rules of the listener \(entry.listener.name), which is open "
                    + "until a restart",
                remedy: "keep those rules as they were, or restart the node")
        }
    }
}

extension ListenerConfiguration {
    fileprivate func hasSocket(of other: ListenerConfiguration) -> Bool {
        // Each listener with port 0 gets another port.
        if case .ip(_, port: 0) = address, name != other.name { return false }
        return endpoint.canonical == other.endpoint.canonical
    }
}
