import Backups
import Base
import Policy

/// Translates the listeners, each with its own logins and rules. A listener that Apus could only
/// open wider than it was is left out.
struct MosquittoAccess {
    /// Those of mosquitto, and those that Apus has too.
    let originals: [MosquittoListener]
    private(set) var listeners: [MosquittoListener] = []
    private(set) var rules: AccessTable?
    private(set) var userCount = 0

    init(
        _ configuration: MosquittoConfiguration, _ files: MosquittoFiles,
        version: MosquittoVersion?, hasIPv6Loopback: Bool, to output: inout MigratedFiles
    ) throws {
        let broker = configuration.broker
        let isSeparate = configuration.hasAccessPerListener
        for name in ["clientid_prefixes"] + (isSeparate ? ["global_plugin"] : []) {
            if let option = broker[name] { throw MosquittoAccessFiles.refusal(option) }
        }
        originals = try configuration.listeners.map { section in
            let access = isSeparate ? section : broker
            let sources = try MosquittoAccessFiles(
                access, plugins: configuration.plugins(of: section))
            return try MosquittoListener(section, access: access, sources, files, version: version)
        }
        try choose(reportingTo: &output.shutOut)
        let chosen = listeners
        if hasIPv6Loopback { addIPv6Loopbacks() }
        for listener in listeners { try listener.write(files, to: &output) }
        let mounts = listeners.compactMap { $0.mountEntry(listener: $0.name) }
        if !mounts.isEmpty {
            output.set("tenantDefaults.MountPoints", mounts.joined(separator: ",").quotedForJSON)
        }
        writeMethods(to: &output)
        try GoAuthPlugin.write(listeners, files, to: &output)
        let merged = try MosquittoRules(listeners, files, version: version, to: &output)
        let refusals = try writeUsers(files, dynamic: merged.passwords, to: &output)
        rules = try merged.write(refusals: refusals, to: &output)
        // mosquitto never disconnects a client for a denied publish, whatever has denied it.
        output.set("authorisation.deniedPublish", "drop")
        for listener in chosen { noteDifferences(of: listener, files, to: &output) }
    }

    /// Set if the assumed version admits nobody at all, so that it cannot be the one in use.
    var versionError: PolicyFileError? {
        guard listeners.allSatisfy({ $0.methods == ["store"] }) else { return nil }
        return listeners.filter { !$0.isLocalOnlyMode }.compactMap(\.versionDoubt).first
    }

    /// If any listener verifies user names, Apus ignores those that a client only claims.
    func ignoresNames(at listener: MosquittoListener) -> Bool {
        listener.isOpen && !listeners.allSatisfy(\.isOpen)
    }

    /// Whether `use_username_as_clientid` kept users from taking each other's sessions on any
    /// listener. Another listener may be more lenient, but those users may be unable to reach it.
    var protectsClientIDs: Bool { listeners.contains { !$0.isOpen && $0.usesNameAsID } }

    /// The user to whom a session belongs in Apus. It has none if no listener can have verified the
    /// stored name, because its client then comes back without a name.
    func owner(of client: MosquittoDatabase.Client, in database: MosquittoDatabase) -> [UInt8] {
        guard protectsClientIDs else { return client.user }
        let user = database.hasUsers ? client.user : client.id
        let known = listeners.filter { client.port != 0 && $0.port == client.port }
        let mayBeVerified = (known.isEmpty ? listeners : known).contains {
            !$0.isOpen && (!$0.usesNameAsID || user == client.id)
        }
        return mayBeVerified ? user : []
    }

    /// Those that other hosts can reach come first.
    private var byImportance: [MosquittoListener] {
        listeners.filter { !$0.isLocal } + listeners.filter(\.isLocal)
    }

    private mutating func choose(reportingTo shutOut: inout Findings) throws {
        var reasons = try originals.compactMap { try $0.obstacle() }
        listeners = try originals.filter { try $0.obstacle() == nil }
        if listeners.isEmpty, var error = reasons.first {
            error.problem += ", and no other is left"
            throw error
        }
        let isDynamic = byImportance.first { $0.rulePath != nil }?.sources.isDynamic
        func clashes(_ listener: MosquittoListener) -> Bool {
            listener.rulePath != nil && listener.sources.isDynamic != isDynamic
        }
        reasons += listeners.filter(clashes).map {
            $0.finding(
                "is left out because Apus cannot combine an ACL file with dynamic security",
                "add it again, with rules in the format of the others")
        }
        listeners.removeAll(where: clashes)
        for reason in reasons { shutOut.add(reason) }
        var counts: [String: Int] = [:]
        for index in listeners.indices {
            let kind = try listeners[index].kind()
            let number = counts[kind, default: 0] + 1
            counts[kind] = number
            listeners[index].name = number == 1 ? kind : "\(kind)\(number)"
        }
    }

    private mutating func addIPv6Loopbacks() {
        for copy in listeners.compactMap(\.onIPv6Loopback)
        where !originals.contains(where: { $0.address == copy.address }) {
            listeners.append(copy)
        }
    }

    private func writeMethods(to output: inout MigratedFiles) {
        // A listener that the operator adds later gets these.
        let order = (byImportance.first { !$0.isOpen } ?? listeners[0]).methods
        output.set("tenancy.fromUsername", false)
        output.set("authentication.ignoreEmptyUsername", true)
        if listeners.contains(where: \.usesIdentity) {
            output.set("authentication.certificateUser", "firstCommonName")
        }
        output.set("authentication.order", list: order)
        for listener in listeners where listener.methods != order {
            output.set("listeners.\(listener.name).authentication", list: listener.methods)
        }
        if listeners.contains(where: { $0.methods.contains("anonymous") && !$0.isLocalOnlyMode }) {
            output.set("authentication.anonymous", "everywhere")
        }
    }

    /// Returns the rules that refuse the clients whom a listener's methods alone would let in.
    private mutating func writeUsers(
        _ files: MosquittoFiles, dynamic: [String: [UInt8]], to output: inout MigratedFiles
    ) throws -> [String] {
        var sources: [MosquittoUsers.Source] = []
        for listener in byImportance {
            guard let path = listener.passwordPath, let option = listener.sources.passwords,
                !sources.contains(where: { $0.path == path })
            else { continue }
            sources.append(.init(path: path, bytes: try dynamic[path] ?? files.read(option).bytes))
        }
        let users = try MosquittoUsers(sources, shutOut: &output.shutOut)
        userCount = users.count
        if !sources.isEmpty {
            output.add("passwd", users.file, option: "authentication.passwordFile")
            output.set("authentication.refuseEmptyPassword", true)
        }
        return listeners.flatMap { listener -> [String] in
            let strangers = listener.passwordPath.flatMap { users.strangers[$0] } ?? []
            return RuleText.conditions(users: strangers).map {
                "deny connect \($0) listener=\(listener.name)"
            }
        }
    }

    private func noteDifferences(
        of listener: MosquittoListener, _ files: MosquittoFiles, to output: inout MigratedFiles
    ) {
        if var doubt = listener.versionDoubt {
            doubt.remedy = "2.0 is assumed; for another version, give --mosquitto-version"
            output.shutOut.add(doubt)
        }
        if listener.isLocalOnlyMode {
            output.note(
                "\(files.configuration): has no listener; as in mosquitto 2, only this host can "
                    + "connect, at localhost:1883")
        }
        if listener.methods == ["store"] {
            output.shutOut.add(
                listener.finding(
                    "admits nobody, because it has neither users nor allow_anonymous true",
                    "add users with 'apus ctl users set'"))
        }
        if ignoresNames(at: listener), listener.usesNameAsID || listener.rulePath != nil {
            output.shutOut.add(
                listener.finding(
                    "treats all clients as nameless, because another listener verifies user names"
                        + (listener.usesNameAsID ? ", and so refuses them" : ""),
                    "give it a password_file, and migrate again"))
        }
    }
}
