import ConfigurationFiles
import NodeSetup
import Policy

/// Converts EMQX 5's logins by PostgreSQL or by certificate, and its mount points, to options of
/// Apus. What could only have allowed more is left out with a warning. What may have denied
/// something is an error.
package struct EMQXLogins {
    private static let prefix = "authentication.postgres."
    private static let withoutIt = "convert a copy without it, and then restrict access in Apus"
    /// The options of listeners and zones that change who a client is or what its topics mean,
    /// with the value that turns each off.
    private static let identityOptions = [
        "peer_cert_as_username": "disabled", "peer_cert_as_clientid": "disabled",
        "use_username_as_clientid": "false", "clientid_override": "disabled",
        "namespace_as_mountpoint": "false", "authentication": "",
    ]

    private var output = MigratedFiles(directory: "")
    private var ruleCommand = "apus migrate emqx"

    package var text: String { output.yaml }
    package var warnings: [String] { output.notes }

    /// Whether the file configures logins, and so is no acl.conf.
    package static func recognizes(_ bytes: [UInt8]) -> Bool {
        TextFile.rawLines(TextFile.utf8(bytes)).contains {
            let line = String(decoding: $0.content, as: UTF8.self).trimmed
            return ["authentication", "authorization", "auth.pgsql.", "mqtt", "listeners"].contains
            {
                line.hasPrefix($0)
            }
        }
    }

    package init(_ bytes: [UInt8], path: String) throws {
        if String(decoding: bytes, as: UTF8.self).contains("auth.pgsql.server") {
            throw PolicyFileError(
                path: path, problem: "is a configuration of EMQX 4, which cannot be converted",
                remedy: "write the queries as in Docs/Secure/DATABASE-LOGINS.md")
        }
        let root = try HOCONReader.read(bytes, path: path)
        let hasAuthenticator = try !Self.enabled(root["authentication"]).isEmpty
        let isCertified = !hasAuthenticator && root["mqtt"]?["peer_cert_as_username"]?.text == "cn"
        try Self.refuseIdentityOptions(
            root["mqtt"],
            except: ["use_username_as_clientid"]
                + (isCertified ? ["peer_cert_as_username", "peer_cert_as_clientid"] : []))
        for name in ["zones", "listeners"] { try Self.refuseIdentityOptions(root[name]) }
        output.set("tenancy.fromUsername", false)
        let isMounted = try EMQXMountPoints.write(root, to: &output)
        if isMounted { try checkRulesSeeMountPoints(root) }
        let clientIDs = try EMQXClientIDs(root, isCertified: isCertified)
        if let clientIDs { bindClientIDs(clientIDs.line) }
        if isCertified {
            output.set("authentication.order", list: ["certificate"])
            try addAuthorization(root["authorization"], login: root)
        } else if hasAuthenticator || !isMounted && clientIDs == nil {
            try addDatabaseLogins(root)
        } else {
            try addAuthorization(root["authorization"], login: root)
        }
        let action = try root["authorization"]?.choice("deny_action", of: ["ignore", "disconnect"])
        output.set("authorisation.deniedPublish", action == "disconnect" ? "disconnect" : "drop")
        output.note(
            "\(path): only logins, their rules and mount points are converted; for listeners "
                + "and other options, see Docs/Compare/FROM-EMQX.md")
        let source = try ConfigurationFile.parse(text, path: "the result")
        if let error = ConfigurationDecoder.decode([source]).errors.first {
            throw root.line.error("gives options that Apus refuses", error.description)
        }
        // This follows the check, because the operator has to complete the listeners.
        try clientIDs?.write(root, to: &output)
    }

    private mutating func addDatabaseLogins(_ root: HOCONValue) throws {
        let login = try authenticator(root)
        output.set("authentication.order", list: ["postgres"])
        try addConnection(login)
        try addQuery(of: login, as: "query")
        try addHash(login["password_hash_algorithm"])
        // By default, EMQX asks the database at every login.
        set("cacheTime", "0s")
        try addAuthorization(root["authorization"], login: login)
    }

    /// The rules may trust the client ID. A listener that the operator adds without
    /// `userAsClientID` must therefore refuse a client whose ID is not its user.
    private mutating func bindClientIDs(_ line: TextLine) {
        ruleCommand += " --client-is-user"
        requireRuleFile(line)
    }

    /// Rules see the full topic in Apus, but in EMQX only with `include_mountpoint`.
    private mutating func checkRulesSeeMountPoints(_ root: HOCONValue) throws {
        guard try root["authorization"]?.flag("include_mountpoint") != true else { return }
        let problem =
            "the rules name topics without their mount point, and Apus checks the full topic"
        let sources = try Self.enabled(root["authorization"]?["sources"])
        if let source = sources.first(where: { $0["type"]?.text != "file" }) {
            throw source.line.error(
                problem,
                "add the prefix in the query, and convert a copy with include_mountpoint = true")
        }
        output.note(root.line.error(problem, "add the prefix to the filters in the file 'rules'"))
    }

    private mutating func set(_ name: String, _ text: String) {
        output.set(Self.prefix + name, text.quotedForJSON)
    }

    private static func refuseIdentityOptions(
        _ section: HOCONValue?, except converted: [String] = []
    ) throws {
        for (name, value) in section?.members ?? [] where !converted.contains(name) {
            if let off = identityOptions[name], value.items.contains(where: { $0.text != off }) {
                throw value.line.error(
                    "\(name) may restrict access, and is not converted", withoutIt)
            }
            try refuseIdentityOptions(value)
        }
    }

    private static func enabled(_ chain: HOCONValue?) throws -> [HOCONValue] {
        try (chain?.items ?? []).filter { try $0.flag("enable") != false }
    }

    private mutating func authenticator(_ root: HOCONValue) throws -> HOCONValue {
        let chain = try Self.enabled(root["authentication"])
        guard let index = chain.firstIndex(where: { $0["backend"]?.text == "postgresql" }) else {
            throw PolicyFileError(
                path: root.line.path, problem: "has no enabled PostgreSQL authenticator",
                remedy: "translate it as in Docs/Compare/FROM-EMQX.md, or " + HOCONReader.remedy)
        }
        guard index == 0 else {
            throw chain[0].line.error(
                "this authenticator may refuse clients before PostgreSQL is asked",
                "convert a copy without it, and put its equivalent first in authentication.order")
        }
        for other in chain.dropFirst() {
            output.note(
                other.line.error(
                    "this authenticator is not converted, so its clients cannot log in",
                    "add its equivalent to authentication.order, and give its clients stored "
                        + "rules, because rows in PostgreSQL restrict only the method postgres"))
        }
        return chain[0]
    }

    private mutating func addConnection(_ login: HOCONValue) throws {
        output.set(Self.prefix + "address", list: [try login.required("server")])
        set("database", try login.required("database"))
        set("user", try login.required("username"))
        if let password = login["password"], let text = password.text, !text.isEmpty {
            let isFile = text.hasPrefix("file://")
            set(
                "passwordFile",
                isFile ? String(text.trimmingPrefix("file://")) : "postgres.password")
            if !isFile {
                output.note(
                    password.line.error(
                        "the password is not printed", "save it as postgres.password"))
            }
        }
        guard let tls = login["ssl"], try tls.flag("enable") == true else { return }
        output.set(Self.prefix + "tls", true)
        let names: KeyValuePairs = [
            "cacertfile": "authoritiesFile", "certfile": "certificateFile", "keyfile": "keyFile",
            "server_name_indication": "serverName",
        ]
        for (old, new) in names {
            if let text = tls[old]?.text, !text.isEmpty, text != "disable" { set(new, text) }
        }
        guard tls["verify"]?.text != "verify_peer" else { return }
        output.note(
            tls.line.error(
                "Apus always verifies the certificate and name of the database",
                "set authoritiesFile and serverName if 'apus check' cannot connect"))
    }

    private mutating func addQuery(of section: HOCONValue, as name: String) throws {
        if let condition = section["precondition"], condition.text != "" {
            throw condition.line.error("precondition is not converted", "move it into the query")
        }
        let query = try section.required("query")
        let line = (section["query"] ?? section).line
        if let word = ["${listener}", "${tenant}"].first(where: { query.contains($0) }) {
            throw line.error("\(word) has other values in Apus", Self.withoutIt)
        }
        do { _ = try LoginQuery(query) } catch {
            throw line.error("the query cannot be converted", "it " + error.text)
        }
        set(name, query)
    }

    private mutating func addHash(_ algorithm: HOCONValue?) throws {
        func digest(_ name: String) -> String { name == "sha" ? "sha1" : name }
        let digests = ["md5", "sha", "sha256", "sha512"]
        _ = try algorithm?.required("name")
        let name = try algorithm?.choice("name", of: digests + ["plain", "bcrypt", "pbkdf2"])
        if let algorithm, name == "pbkdf2" {
            _ = try algorithm.choice("mac_fun", of: digests + ["sha224", "sha384"])
            set("hash", "pbkdf2-" + digest(try algorithm.required("mac_fun")))
            set("iterations", try algorithm.required("iterations"))
        } else if name != "bcrypt" {
            let position = try algorithm?.choice(
                "salt_position", of: ["prefix", "suffix", "disable"])
            set("hash", digest(name ?? "sha256"))
            set("saltPosition", position == "disable" ? "none" : position ?? "prefix")
        }
    }

    /// In EMQX the first source with a matching rule decides. In Apus both the rule file and the
    /// client's rows must allow an action, which is never more.
    private mutating func addAuthorization(_ section: HOCONValue?, login: HOCONValue) throws {
        // Without this list, EMQX reads acl.conf.
        guard let section, let list = section["sources"] else { return requireRuleFile(login.line) }
        var sources = try Self.enabled(list)[...]
        let allowsUnmatched = try section.choice("no_match", of: ["allow", "deny"]) == "allow"
        if sources.isEmpty, !allowsUnmatched { requireRuleFile(list.line) }
        if let file = sources.first, file["type"]?.text == "file" {
            requireRuleFile(file.line)
            sources.removeFirst()
            if sources.first?["type"]?.text == "postgresql" { checkFinalAllow(of: file) }
        }
        guard let source = sources.popFirst() else { return }
        guard source["type"]?.text == "postgresql" else {
            throw source.line.error(
                "this source may deny access, and is not converted", Self.withoutIt)
        }
        for name in ["server", "database", "username"] where source[name]?.text != login[name]?.text
        {
            throw source.line.error(
                "has another \(name) than the authenticator", "Apus needs the same for both queries"
            )
        }
        try addQuery(of: source, as: "rulesQuery")
        output.note(
            source.line.error(
                "Apus reads a client's rules only at its login", "disconnect it to apply a change"))
        if let next = sources.first {
            output.note(
                next.line.error(
                    "the sources from here on are not converted, so what no row allows is denied",
                    "add their rules to the table, or to a rule file with aclDefault: allow"))
        } else if allowsUnmatched {
            set("aclDefault", "allow")
        } else if section["no_match"] == nil {
            output.note(
                section.line.error(
                    "what no row allows is denied", "if EMQX allows it, write no_match = allow"))
        }
    }

    /// EMQX asks the database about whatever its file does not decide. In Apus the file denies
    /// that, so the rows could allow nothing.
    private mutating func checkFinalAllow(of source: HOCONValue) {
        let remedy = "end a copy of it with {allow, all}., which leaves the rest to the rows"
        let named = source["path"]?.text ?? "acl.conf"
        let folder = source.line.path.split(separator: "/", omittingEmptySubsequences: false)
            .dropLast()
        let beside = (folder + named.split(separator: "/").suffix(1)).joined(separator: "/")
        for path in [beside, named] {
            guard let bytes = try? PolicyFiles.bytes(path) else { continue }
            guard (try? EMQXRuleFile(bytes, path: path, ignoresEq: false))?.allowsRest == false
            else { return }
            return output.note(
                source.line.error(
                    "\(path.excerpt) does not end by allowing everything, so Apus denies what only "
                        + "the database allows", "if EMQX reaches the rows, " + remedy))
        }
        output.note(
            source.line.error(
                "unless this file ends by allowing everything, Apus denies what only the database "
                    + "allows", remedy))
    }

    /// A node does not start while the file is missing.
    private mutating func requireRuleFile(_ line: TextLine) {
        output.set("authorisation.file", "rules")
        output.note(
            line.error(
                "the file 'rules' must allow each action, also for superusers and in addition to "
                    + "any rules in the database",
                "create it with '\(ruleCommand) acl.conf > rules'"))
    }
}
