import NodeSetup
import Policy

/// The backend `postgres` of mosquitto-go-auth, which becomes the login method of that name.
///
/// The plugin allows what any of its backends allows, so leaving out the others widens nothing.
struct GoAuthPlugin {
    private static let prefix = "authentication.postgres."
    private static let optionPrefix = "plugin_opt_"
    /// The beginnings of options that do not change who has access. A hash names its parameters.
    private static let tuning = [
        "log_", "cache", "auth_cache", "acl_cache", "auth_jitter", "acl_jitter", "hasher",
        "pg_hasher", "pg_connect_tries", "pg_max_life_time", "retry_count", "exhaust_backend_first",
    ]

    private let plugin: MosquittoOption
    private let section: MosquittoSection

    init(_ plugin: MosquittoOption, _ section: MosquittoSection) throws(PolicyFileError) {
        self.plugin = plugin
        self.section = section
        guard list("backends").contains("postgres") else {
            throw MosquittoAccessFiles.refusal(plugin)
        }
        for name in ["check_prefix", "use_clientid_as_username"] where list(name) == ["true"] {
            throw MosquittoAccessFiles.refusal(self[name] ?? plugin)
        }
        if let option = self["pg_register"], !checks("user") || !checks("acl") {
            throw MosquittoAccessFiles.refusal(option)
        }
    }

    /// Writes the one database that all listeners with the plugin must share.
    static func write(
        _ listeners: [MosquittoListener], _ files: MosquittoFiles, to output: inout MigratedFiles
    ) throws {
        guard let first = listeners.compactMap(\.sources.database).first else { return }
        for listener in listeners {
            guard let own = listener.sources.database else { continue }
            try own.check(listener)
            guard own.values == first.values else {
                throw own.plugin.line.error(
                    "has other options than at an earlier listener, and Apus has one set of them",
                    "migrate a copy of the configuration in which they are the same")
            }
            for name in own.values.keys
            where own.section !== first.section || tuning.contains(where: name.hasPrefix) {
                _ = own[name]
            }
        }
        try first.writeConnection(to: &output)
        try first.writeTLS(files, to: &output)
        try first.writeQueries(to: &output)
        let hasRows = first["pg_aclquery"] != nil
        let others = listeners.flatMap(\.methods).filter { $0 != "postgres" }
        if hasRows, !others.isEmpty { output.note(PostgresRules.uncovered(others)) }
        for name in first.list("backends") where name != "postgres" {
            output.shutOut.add(
                first.plugin.line.error(
                    "the users and rules of the backend \(name.excerpt) are not carried over",
                    "add a login method for them (Docs/Secure/LOGINS.md)"
                        + (hasRows ? ", and rules, because the rows will not restrict them" : "")))
        }
    }

    /// An option that has been looked up is not reported as left out.
    private subscript(name: String) -> MosquittoOption? { section[Self.optionPrefix + name] }

    private var values: [String: String] {
        let own = section.options.filter { $0.name.hasPrefix(Self.optionPrefix) }
        return Dictionary(own.map { (String($0.name.trimmingPrefix(Self.optionPrefix)), $0.value) })
        { $1 }
    }

    private func list(_ name: String) -> [String] {
        (self[name]?.words ?? []).joined().split(separator: ",").map(String.init)
    }

    private func checks(_ kind: String) -> Bool {
        self["pg_register"] == nil || list("pg_register").contains(kind)
    }

    private func required(_ name: String) throws -> MosquittoOption {
        if let option = self[name] { return option }
        throw plugin.line.error("the plugin lacks an option", "add: auth_opt_\(name) VALUE")
    }

    private func check(_ listener: MosquittoListener) throws {
        if let other = listener.sources.passwords ?? listener.sources.rules {
            throw other.line.error(
                "is a source of users or rules beside go-auth, and Apus cannot combine them",
                "migrate a copy of the configuration that has only one")
        }
        // A login by certificate would get no rules.
        guard self["pg_aclquery"] != nil, listener.usesIdentity else { return }
        throw listener.finding(
            "has use_identity_as_username, with which Apus cannot enforce the rules in the "
                + "database",
            "migrate a copy of the configuration without the listener or that option")
    }

    private func writeConnection(to output: inout MigratedFiles) throws {
        if let option = self["pg_host"], option.value.hasPrefix("/") {
            throw option.omission("Apus needs a host name or IP address, and no Unix socket")
        }
        let host = self["pg_host"]?.value ?? "localhost"
        let port = try self["pg_port"]?.number() ?? 5432
        let address = host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
        output.set(Self.prefix + "address", list: [address])
        output.set(Self.prefix + "database", try required("pg_dbname").value.quotedForJSON)
        output.set(Self.prefix + "user", try required("pg_user").value.quotedForJSON)
        // Not in the folder of secrets, from where a sink could send it to another server.
        let password = Self.unquoted(try required("pg_password").value)
        output.add("postgres.password", Array(password.utf8), option: Self.prefix + "passwordFile")
    }

    /// The plugin puts the value into a connection string, which has quotes and escapes.
    private static func unquoted(_ value: String) -> String {
        var rest =
            value.first == "'" && value.last == "'" ? value.dropFirst().dropLast() : value[...]
        var text = ""
        while let next = rest.popFirst() {
            text.append(next == "\\" ? rest.popFirst() ?? next : next)
        }
        return text
    }

    private func writeTLS(_ files: MosquittoFiles, to output: inout MigratedFiles) throws {
        let mode = self["pg_sslmode"]
        guard mode?.value != "disable" else { return }
        output.set(Self.prefix + "tls", true)
        let names: KeyValuePairs = [
            "pg_sslrootcert": "authoritiesFile", "pg_sslcert": "certificateFile",
            "pg_sslkey": "keyFile",
        ]
        for (old, new) in names {
            guard let option = self[old] else { continue }
            output.set(Self.prefix + new, try files.read(option).path.quotedForJSON)
        }
        guard mode?.value != "verify-full" else { return }
        output.shutOut.add(
            (mode ?? plugin).line.error(
                "logins fail unless the database has TLS with a valid certificate for its name",
                "run 'apus check', and see tls and authoritiesFile in authentication.postgres"))
    }

    private func writeQueries(to output: inout MigratedFiles) throws {
        let superuser = self["pg_superquery"]
        let hasSuperusers = list("disable_superuser") != ["true"] && checks("superuser")
        let query = try GoAuthQueries.login(
            required("pg_userquery"), superuser: hasSuperusers ? superuser : nil)
        output.set(Self.prefix + "query", query.quotedForJSON)
        let hasher = self["pg_hasher"] == nil ? "hasher" : "pg_hasher"
        if self[hasher + "_salt_encoding"]?.value == "utf-8" {
            output.set(Self.prefix + "saltEncoding", "plain")
        }
        // A changed password must not work for longer than it did.
        output.set(Self.prefix + "cacheTime", "0s")
        guard let acl = self["pg_aclquery"] else { return }
        output.set(Self.prefix + "rulesQuery", try GoAuthQueries.rules(acl).quotedForJSON)
        output.note(
            acl.line.error(
                "Apus reads a client's rules only at its login", "disconnect it to apply a change"))
        output.note(
            acl.line.error(
                "a client may subscribe, also in any shared group, only to what the query returns "
                    + "for both 1 (read) and 4 (subscribe)",
                "compare your rows with Docs/Reference/DATABASE-MIGRATION.md"))
    }
}
