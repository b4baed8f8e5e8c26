import Base
import Policy

/// Translates the listeners, users and rules.
///
/// In Apus, all listeners have the same logins and rules. They are those of the first listener
/// that has any, preferably a public one. A listener whose access they would widen is left out.
struct MosquittoAccess {
    private let files: MosquittoFiles
    private(set) var listeners: [MosquittoListener] = []
    private(set) var rules: AccessTable?
    private(set) var userCount = 0
    private var passwordSource: MosquittoAccessFiles?
    private var ruleSource: MosquittoAccessFiles?

    init(
        _ configuration: MosquittoConfiguration, _ files: MosquittoFiles,
        to output: inout MigratedFiles
    ) throws {
        self.files = files
        let broker = configuration.broker
        let isSeparate = configuration.hasAccessPerListener
        for name in ["clientid_prefixes", "plugin_load", "plugin_use"]
            + (isSeparate ? ["global_plugin"] : [])
        {
            if let option = broker[name] { throw MosquittoAccessFiles.refusal(option) }
        }
        let omitted = try choose(
            configuration.listeners.map {
                try MosquittoListener($0, access: isSeparate ? $0 : broker, files)
            })
        if listeners.isEmpty, var error = omitted.first {
            error.problem += ", and no other is left"
            throw error
        }
        for reason in omitted { output.note(reason) }
        var counts: [String: Int] = [:]
        for listener in listeners {
            let kind = try listener.kind()
            let number = counts[kind, default: 0] + 1
            counts[kind] = number
            try listener.write(as: number == 1 ? kind : "\(kind)\(number)", files, to: &output)
        }
        writeMethods(to: &output)
        try writeFiles(to: &output)
        for listener in listeners { try noteDifferences(of: listener, to: &output) }
    }

    /// Whether Apus admits clients without a login.
    var allowsAnonymous: Bool {
        let others = listeners.filter { !$0.usesIdentity }
        return !others.isEmpty && others.allSatisfy(\.allowsAnonymous)
    }

    /// Returns why each of the other listeners is left out.
    private mutating func choose(_ all: [MosquittoListener]) throws -> [PolicyFileError] {
        var reasons = try all.compactMap { try $0.obstacle() }
        listeners = try all.filter { try $0.obstacle() == nil }
        func keep(
            _ listeners: inout [MosquittoListener], _ difference: String,
            where fits: (MosquittoListener) -> Bool
        ) {
            reasons += listeners.filter { !fits($0) }.compactMap {
                $0.header?.line.error(
                    "the listener is left out because \(difference)",
                    "in Apus, all listeners have the same logins and rules")
            }
            listeners.removeAll { !fits($0) }
        }
        ruleSource = preferred { $0.sources.rules != nil }
        let rules = ruleSource?.rules?.value
        keep(&listeners, "it has other rules") { [nil, rules].contains($0.sources.rules?.value) }
        if listeners.contains(where: \.usesIdentity) {
            keep(&listeners, "a certificate would be enough to log in") {
                $0.usesIdentity || !$0.requiresCertificate
            }
        }
        passwordSource = preferred { !$0.usesIdentity && $0.sources.passwords != nil }
        let passwords = passwordSource?.passwords?.value
        keep(&listeners, "it has other users") {
            $0.usesIdentity || $0.sources.passwords?.value == passwords
                || $0.sources.passwords == nil && $0.allowsAnonymous
        }
        return reasons
    }

    private func preferred(_ isCandidate: (MosquittoListener) -> Bool) -> MosquittoAccessFiles? {
        let candidates = listeners.filter(isCandidate)
        return (candidates.first { $0.address?.isLocal == false } ?? candidates.first)?.sources
    }

    private func writeMethods(to output: inout MigratedFiles) {
        let methods = [
            ("certificate", listeners.contains(where: \.usesIdentity)),
            // `store` would refuse the user names that an open broker accepts without a check.
            ("store", passwordSource != nil || !allowsAnonymous),
            ("password", passwordSource != nil), ("anonymous", allowsAnonymous),
        ]
        output.set("tenancy.fromUsername", false)
        if listeners.contains(where: \.usesIdentity) {
            output.set("authentication.certificateUser", "firstCommonName")
        }
        output.set("authentication.order", list: methods.filter(\.1).map(\.0))
        if allowsAnonymous, listeners.contains(where: { $0.header != nil }) {
            output.set("authentication.anonymous", "everywhere")
        }
    }

    private mutating func writeFiles(to output: inout MigratedFiles) throws {
        var dynamic: DynamicSecurityRules?
        if let source = ruleSource, let option = source.rules {
            let (bytes, path) = try files.read(option)
            if source.isDynamic {
                let translated = DynamicSecurityRules(try DynamicSecurity(bytes, path: path))
                rules = try AccessFileDecoder.decode(translated.rules, path: "the rules of " + path)
                output.add("rules", translated.rules, option: "authorisation.file")
                output.set("tenantDefaults.SharedSubscriptionEnabled", false)
                for note in translated.notes { output.note(path + ": " + note.escapedForLog) }
                dynamic = translated
            } else {
                rules = try MosquittoAccessDecoder.decode(bytes, path: path)
                try Self.checkSpaces(bytes, path: path)
                output.add("acl", bytes, option: "authorisation.file")
                output.set("authorisation.format", "mosquitto")
            }
        }
        guard let source = passwordSource, let option = source.passwords else { return }
        var (bytes, path) = try files.read(option)
        if source.isDynamic { bytes = dynamic?.passwords ?? [] }
        userCount = try PasswordTable(bytes, path: path).entries.count
        output.add("passwd", bytes, option: "authentication.passwordFile")
    }

    /// mosquitto refuses a keyword that ends at another kind of space. The editor that wrote it has
    /// probably changed the spaces in names and topics too.
    private static func checkSpaces(_ bytes: [UInt8], path: String) throws {
        for line in try TextFile.entries(bytes, path: path)
        where line.text.unicodeScalars.first(where: \.isSpace)?.isASCII == false {
            throw line.error("has a no-break or other special space", "write ordinary spaces")
        }
    }

    private func noteDifferences(of listener: MosquittoListener, to output: inout MigratedFiles)
        throws
    {
        if let option = listener.section["use_username_as_clientid"], try option.flag() {
            // A client could choose the ID that the rules trust.
            let text = output.files["acl"] ?? output.files["rules"] ?? []
            if String(decoding: text, as: UTF8.self).contains("%c") {
                throw option.omission("replace %c with %u in the rules, and migrate again")
            }
            output.note(option.omission("a client finds its session only if its ID is its user"))
        }
        guard let line = listener.header?.line else {
            return output.note(
                "\(files.configuration): has no listener; as in mosquitto 2, only this host can "
                    + "connect, at 127.0.0.1:1883")
        }
        func note(_ problem: String, _ remedy: String) { output.note(line.error(problem, remedy)) }
        if listener.sources.rules == nil, rules != nil {
            note("the rules now apply to this listener too", "add rules for its clients")
        }
        guard listener.allowsAnonymous, !listener.usesIdentity else { return }
        if !allowsAnonymous {
            note(
                "anonymous clients are now refused, as on another listener",
                "give them passwords, or add anonymous to authentication.order for this host")
        } else if listener.sources.passwords == nil,
            passwordSource != nil || listeners.contains(where: \.usesIdentity)
        {
            note("user names without a valid password no longer count", "give the users passwords")
        }
    }
}
