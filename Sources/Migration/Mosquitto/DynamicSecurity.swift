import JSONCoding
import MQTT
import Policy

/// The file of mosquitto's dynamic security plugin, with groups resolved to lists of roles.
struct DynamicSecurity {
    /// What an entry of a role decides, in lowercase.
    enum Kind: String {
        case send = "publishclientsend"
        case receive = "publishclientreceive"
        case subscribeLiteral = "subscribeliteral"
        case subscribePattern = "subscribepattern"
        case unsubscribeLiteral = "unsubscribeliteral"
        case unsubscribePattern = "unsubscribepattern"
    }

    /// Its entries are in the order in which they are checked.
    struct Role {
        let entries: [(kind: Kind, topic: String, allows: Bool)]
        let allowsWildcards: Bool
    }

    /// A user, whose roles are in the order in which they are checked.
    struct Client {
        let name: String
        /// As in a password file.
        let hash: String?
        let clientID: String?
        let isDisabled: Bool
        let roles: [ExactName]
    }

    private typealias Ranked = (name: ExactName, priority: Int)

    private let path: String
    private(set) var roles: [ExactName: Role] = [:]
    private(set) var clients: [Client] = []
    private(set) var anonymousRoles: [ExactName] = []
    private(set) var defaults = (send: false, receive: false, subscribe: false, unsubscribe: false)
    /// Whether mosquitto 2.1 uses the file. Before that, `%c` and `%u` were ordinary levels.
    private(set) var hasPlaceholders = false

    init(_ bytes: [UInt8], path: String, version: MosquittoVersion?) throws {
        self.path = path
        hasPlaceholders = version == .v2Point1
        let root: JSONValue
        do { root = try JSONReader.decode(TextFile.utf8(bytes)) } catch {
            throw failure(error.description)
        }
        let access = try required(root, "defaultACLAccess") { $0 }
        let flags = try ["publishClientSend", "publishClientReceive", "subscribe", "unsubscribe"]
            .map { try field(access, $0, \.flag) ?? false }
        defaults = (flags[0], flags[1], flags[2], flags[3])
        for role in try list(root, "roles") { try readRole(role) }
        var groups: [ExactName: [ExactName]] = [:]
        var memberships: [ExactName: [Ranked]] = [:]
        for group in try list(root, "groups") {
            let name = ExactName(try required(group, "groupname", \.text))
            guard groups.updateValue(try roleNames(of: group), forKey: name) == nil else {
                throw failure("has the group \(name.text.excerpt) twice")
            }
            for member in try ranked(group, "clients", by: "username") {
                memberships[member.name, default: []].append((name, member.priority))
            }
        }
        if let name = try field(root, "anonymousGroup", \.text) {
            anonymousRoles = groups[ExactName(name)] ?? []
        }
        var names: Set<ExactName> = []
        for client in try list(root, "clients") {
            let name = ExactName(try required(client, "username", \.text))
            guard names.insert(name).inserted else {
                throw failure("has the user \(name.text.excerpt) twice")
            }
            let inherited = Self.ordered(memberships[name] ?? []).flatMap { groups[$0] ?? [] }
            clients.append(
                try Client(
                    name: name.text, hash: hash(of: client),
                    clientID: field(client, "clientid", \.text),
                    isDisabled: field(client, "disabled", \.flag) ?? false,
                    roles: roleNames(of: client) + inherited))
        }
    }

    private mutating func readRole(_ role: JSONValue) throws {
        let name = try required(role, "rolename", \.text)
        let entries = try list(role, "acls").map { entry in
            try (
                kind: required(entry, "acltype") { Kind(rawValue: $0.text?.lowercased() ?? "") },
                topic: required(entry, "topic", \.text),
                allows: field(entry, "allow", \.flag) ?? false,
                priority: field(entry, "priority", \.integer) ?? 0
            )
        }
        for topic in entries.map(\.topic) where !topic.hasPrefix("$share/") {
            guard TopicFilter.isValid(Array(topic.utf8)), topic.utf8.allSatisfy({ $0 >= 0x20 })
            else {
                throw failure("the role \(name.excerpt) has the invalid topic \(topic.excerpt)")
            }
        }
        let wildcards = try field(role, "allowwildcardsubs", \.flag)
        if wildcards != nil { hasPlaceholders = true }
        let sorted = entries.sorted { $0.priority > $1.priority }.map { ($0.0, $0.1, $0.2) }
        let new = Role(entries: sorted, allowsWildcards: wildcards ?? true)
        guard roles.updateValue(new, forKey: ExactName(name)) == nil else {
            throw failure("has the role \(name.excerpt) twice")
        }
    }

    private func hash(of client: JSONValue) throws -> String? {
        if let encoded = try field(client, "encoded_password", \.text) { return encoded }
        guard let hash = try field(client, "password", \.text) else { return nil }
        let rounds = try required(client, "iterations", \.integer)
        return "$7$\(rounds)$\(try required(client, "salt", \.text))$\(hash)"
    }

    private func roleNames(of owner: JSONValue) throws -> [ExactName] {
        let names = Self.ordered(try ranked(owner, "roles", by: "rolename"))
        guard let unknown = names.first(where: { roles[$0] == nil }) else { return names }
        throw failure("uses the role \(unknown.text.excerpt), which it does not define")
    }

    private func ranked(_ owner: JSONValue, _ name: String, by key: String) throws -> [Ranked] {
        try list(owner, name).map {
            try (ExactName(required($0, key, \.text)), field($0, "priority", \.integer) ?? -1)
        }
    }

    private static func ordered(_ items: [Ranked]) -> [ExactName] {
        items.sorted { ($1.priority, $0.name) < ($0.priority, $1.name) }.map(\.name)
    }

    private func list(_ owner: JSONValue, _ name: String) throws -> [JSONValue] {
        try field(owner, name, \.list) ?? []
    }

    /// mosquitto ignores the case of a field's name.
    private func field<Value>(_ owner: JSONValue, _ name: String, _ read: (JSONValue) -> Value?)
        throws -> Value?
    {
        let found =
            owner[name] ?? owner.members?.first { $0.name.lowercased() == name.lowercased() }?.value
        guard let found, found != .null else { return nil }
        guard let value = read(found) else {
            throw failure(subject(owner) + "has an invalid \"\(name)\"")
        }
        return value
    }

    private func required<Value>(_ owner: JSONValue, _ name: String, _ read: (JSONValue) -> Value?)
        throws -> Value
    {
        guard let value = try field(owner, name, read) else {
            throw failure(subject(owner) + "lacks \"\(name)\"")
        }
        return value
    }

    /// Names the user, group, role or entry that an error is about.
    private func subject(_ owner: JSONValue) -> String {
        let names = ["username", "groupname", "rolename", "topic"].compactMap { owner[$0]?.text }
        return names.first.map { $0.excerpt + " " } ?? ""
    }

    private func failure(_ problem: String) -> PolicyFileError {
        PolicyFileError(
            path: path, problem: problem,
            remedy: "use the file as the dynamic security plugin wrote it")
    }
}
