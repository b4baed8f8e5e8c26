import Policy

/// The options that name the files with a listener's users and rules.
struct MosquittoAccessFiles {
    private(set) var passwords: MosquittoOption?
    private(set) var rules: MosquittoOption?
    /// If true, both are the file of the dynamic security plugin.
    private(set) var isDynamic = false
    /// Set if users and rules come from PostgreSQL instead.
    private(set) var database: GoAuthPlugin?

    /// `plugins` are the sections of the `plugin_load` lines that the listener uses.
    init(_ section: MosquittoSection, plugins: [MosquittoSection]) throws(PolicyFileError) {
        var passwords = section.all("password_file")
        var rules = section.all("acl_file")
        let own = (section.all("plugin") + section.all("global_plugin")).map { ($0, section) }
        let loaded = plugins.flatMap { options in options.all("plugin_load").map { ($0, options) } }
        for (plugin, options) in own + loaded {
            func file(_ name: String) throws(PolicyFileError) -> [MosquittoOption] {
                let found = options.all("plugin_opt_" + name)
                if !found.isEmpty { return found }
                throw plugin.line.error("the plugin has no file", "add: plugin_opt_\(name) PATH")
            }
            let name = plugin.value.split { $0 == "/" || $0 == "\\" || $0 == " " }.last
            let library = name?.prefix { $0 != "." }
            switch library {
            case "mosquitto_password_file": passwords += try file("password_file")
            case "mosquitto_acl_file": rules += try file("acl_file")
            case "mosquitto_dynamic_security":
                passwords += try file("config_file")
                rules += try file("config_file")
                isDynamic = true
            case "go-auth" where database == nil: database = try GoAuthPlugin(plugin, options)
            default: throw Self.refusal(plugin)
            }
        }
        if let second = passwords.dropFirst().first ?? rules.dropFirst().first {
            throw second.line.error(
                "is a second source of users or rules, and Apus cannot combine them",
                "migrate a copy of the configuration that has only one")
        }
        self.passwords = passwords.first
        self.rules = rules.first
    }

    static func refusal(_ option: MosquittoOption) -> PolicyFileError {
        option.line.error(
            "\(option.name) may restrict access, and cannot be carried over",
            "migrate a copy of the configuration without it, and then set up logins and rules")
    }
}
