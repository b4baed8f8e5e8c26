import Base
import JSONCoding
import Policy
import Queues
import Sinks

/// A checked record of an export. The types that a node stores do the checking and the comparing,
/// so two spellings of one value are equal.
struct ExportedRecord {
    /// Equal for records that replace each other.
    enum Identity: Hashable {
        case stored(StoredKey)
        case setting(String)
    }

    let kind: RecordKind
    /// The record without its kind.
    let json: JSONValue
    let identity: Identity
    /// Equal for records of one identity that have the same effect, apart from a pause of a sink.
    let content: [UInt8]
    /// Nil for the settings of the cluster.
    let stored: (any StoredRecord)?

    /// Nil for a record of the whole cluster.
    var tenant: TenantName? {
        (stored as? StoredConnector)?.tenant ?? (stored as? StoredTenant)?.name
            ?? stored?.key.tenant
    }

    /// Whether it is a stream, a group, a sink or a source, for which the node checks a loss.
    var hasQueues: Bool { stored is any ManagedDefinition }

    /// Whether it says that its tenant was deleted.
    var isDeletion: Bool { stored is StoredDeletedTenant }

    var isPaused: Bool { json["paused"] == .flag(true) }

    /// Names the record in a report, without any secret.
    var subject: String {
        let member = (["name", "store"] + BansCommand.Kind.names).first {
            json[$0] != nil
        }
        let name = member.map { (kind == .bans ? " \($0)" : "") + " '\(json.cell($0))'" }
        let owner = json["tenant"]?.text.map { " of tenant '\($0)'" }
        return kind.rawValue + (name ?? "") + (owner ?? (kind == .rules ? " of the cluster" : ""))
    }

    static func kind(of item: JSONValue) throws(CtlError) -> RecordKind {
        guard let kind = item["kind"]?.text.flatMap({ RecordKind(rawValue: $0) }) else {
            let known = RecordKind.allCases.map(\.rawValue).joined(separator: ", ")
            throw CtlError(
                .usage, "'kind' is none of \(known); a later release may have written the record")
        }
        return kind
    }

    init(_ kind: RecordKind, _ item: JSONValue) throws {
        let members = (item.members ?? []).filter { $0.name != "kind" }
        let known = kind.members
        if let other = members.first(where: { !known.contains($0.name) }) {
            throw CtlError(
                .usage,
                "'\(other.name.prefix(64))' is not a member of \(kind); use "
                    + known.joined(separator: ", "))
        }
        let json = JSONValue.object(members.filter { $0.value != .null })
        let checked = try Self.check(kind, RecordMembers(json: json))
        self.kind = kind
        self.json = json
        identity = checked.identity
        content = checked.content
        stored = checked.stored
    }

    private typealias Checked = (identity: Identity, content: [UInt8], stored: (any StoredRecord)?)

    private static func check(_ kind: RecordKind, _ item: RecordMembers) throws -> Checked {
        let record: any StoredRecord
        switch kind {
        case .tenants:
            if try item.flag("deleted") == true { return try deletedTenant(item) }
            record = try tenant(item)
        case .bans: record = try ban(item)
        case .rules: record = try rules(item)
        case .streams: record = try StreamsCommand.read(item.json, in: item.tenant()).record
        case .groups: record = try GroupsCommand.read(item.json, in: item.tenant()).record
        case .users: record = try user(item)
        case .keys: record = try key(item)
        case .sinks: return try connector(.sink, item)
        case .sources: return try connector(.source, item)
        case .balancer:
            guard let isPaused = try item.flag("paused") else { throw item.missing("paused") }
            return (.setting(kind.rawValue), [isPaused ? 1 : 0], nil)
        case .voters:
            guard let count = try item.number("voters") else { throw item.missing("voters") }
            return (.setting("voters/" + (try item.text("store"))), Array("\(count)".utf8), nil)
        }
        if let problem = record.problem { throw CtlError(.usage, problem) }
        return (.stored(record.key), record.value, record)
    }

    private static func tenant(_ item: RecordMembers) throws -> StoredTenant {
        var settings = TenantOverrides()
        guard let members = item.json["settings"]?.members else {
            throw CtlError(.usage, "'settings' must be an object")
        }
        for member in members {
            guard
                member.value.text != nil || member.value.integer != nil || member.value.flag != nil
            else {
                throw CtlError(
                    .usage,
                    "'\(member.name.prefix(64))' must be true, false, a whole number or a string")
            }
            let text = member.value.text ?? String(decoding: member.value.encoded, as: UTF8.self)
            try settings.set(member.name, to: text)
        }
        guard settings.count == members.count else {
            throw CtlError(.usage, "'settings' has two spellings of one setting; remove one")
        }
        return StoredTenant(name: try item.tenant("name"), settings: settings)
    }

    /// It has the identity of the tenant, so a file cannot both create and delete one name.
    private static func deletedTenant(_ item: RecordMembers) throws -> Checked {
        guard item.json["settings"] == nil else {
            throw CtlError(.usage, "a deleted tenant has no settings; remove them or 'deleted'")
        }
        let record = StoredDeletedTenant(name: try item.tenant("name"))
        if let problem = record.problem { throw CtlError(.usage, problem) }
        return (.stored(.tenant(record.name)), Array("deleted".utf8), record)
    }

    private static func ban(_ item: RecordMembers) throws -> StoredBan {
        let given = BansCommand.Kind.allCases.filter { item.json[$0.rawValue] != nil }
        guard given.count == 1 else {
            throw CtlError(
                .usage,
                "give exactly one of 'client', 'user', 'address', 'network' and 'certificate'")
        }
        let name = try item.text(given[0].rawValue)
        let target: StoredBan.Target
        switch given[0] {
        case .client: target = .client(name)
        case .user: target = .user(name)
        case .certificate:
            guard let fingerprint = CertificateFingerprint(name) else {
                throw CtlError(.usage, "'certificate' must be " + CertificateFingerprint.form)
            }
            target = .certificate(fingerprint)
        case .address, .network:
            guard let network = IPNetwork(name), given[0] == .network || !name.contains("/") else {
                throw CtlError(.usage, "'\(given[0])' is not valid")
            }
            target = .network(network)
        }
        var ban = StoredBan(
            tenant: try item.tenantOrCluster(), target: target,
            until: try item.expiry() ?? .distantFuture,
            reason: item.json["reason"] == nil ? "" : try item.text("reason"))
        ban.isLocked = try item.isLocked()
        ban.discardsWills = try item.flag("noWill") == true
        return ban
    }

    private static func rules(_ item: RecordMembers) throws -> StoredRules {
        guard let format = AccessFormat(rawValue: try item.text("format")) else {
            throw CtlError(.usage, "'format' must be apus or mosquitto")
        }
        let text = try RuleFile.text(Array(item.text("text").utf8), path: "text", format: format)
        var rules = StoredRules(tenant: try item.tenantOrCluster(), format: format, text: text)
        rules.isLocked = try item.isLocked()
        return rules
    }

    private static func user(_ item: RecordMembers) throws -> StoredUser {
        guard let password = PasswordEntry(text: try item.text("passwordHash")) else {
            throw CtlError(.usage, "'passwordHash' has an unknown form")
        }
        return StoredUser(
            tenant: try item.tenant(), name: try item.text("name"), password: password)
    }

    private static func key(_ item: RecordMembers) throws -> StoredAPIKey {
        guard let role = APIRole(rawValue: try item.text("role")) else {
            let roles = APIRole.allCases.map(\.rawValue).joined(separator: ", ")
            throw CtlError(.usage, "'role' must be one of \(roles)")
        }
        var key = StoredAPIKey(
            tenant: try item.tenantOrCluster(), name: try item.text("name"), role: role,
            digest: try item.text("sha256").hexDecoded ?? [], createdAt: WallTime(milliseconds: 0))
        key.expiresAt = try item.expiry()
        return key
    }

    private static func connector(_ role: StoredConnector.Role, _ item: RecordMembers) throws
        -> Checked
    {
        let name = try item.text("name")
        guard let definition = item.json["definition"]?.encoded else {
            throw item.missing("definition")
        }
        _ = try item.flag("paused")
        let record = try ConnectorDefinition(role, name: name, json: definition).record(number: 0)
        if let problem = record.problem { throw CtlError(.usage, problem) }
        return (.stored(record.key), definition, record)
    }

    /// As in the API, a stream without `partitions` keeps those of the stream that it replaces.
    /// For a sink, see `keepingMeaning`.
    func completed(from old: JSONValue?) throws -> ExportedRecord {
        if kind == .sinks, let name = json["name"]?.text {
            let kept = json["definition"]?.keepingMeaning(
                ofSink: name, replacing: old?["definition"])
            return try ExportedRecord(kind, json.setting("definition", to: kept))
        }
        guard kind == .streams, let definition = json["definition"],
            definition["partitions"] ?? .null == .null,
            let count = old?["definition"]?["partitions"]
        else { return self }
        return try ExportedRecord(
            kind, json.setting("definition", to: definition.setting("partitions", to: count)))
    }
}
