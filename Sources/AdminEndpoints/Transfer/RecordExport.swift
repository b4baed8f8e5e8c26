import APIModel
import Admin
import Base
import JSONCoding
import NodeAPI
import Policy

/// The endpoint that exports the stored records of all kinds and tenants. Each item has the members
/// that the route of its kind takes, and none that a cluster sets itself, such as a revision.
///
/// The switches over `StoredKind` make a new kind fail to compile until it is exported.
enum RecordExport {
    static let routes = [
        Route(
            "POST /api/v1/export/records?except&limit&cursor&constraints", .admin, .cluster, export)
    ]

    /// A page ends once its records have this many bytes, because rule sets can be large.
    private static let pageBytesMax = 1 << 20

    /// One record. `item` is nil if there is none, or if it is no configuration.
    private struct Step {
        let item: JSONValue?
        let byteCount: Int
        /// Empty after the last record of its kind.
        let cursor: [UInt8]
    }

    /// A cursor is the key of the next record, which begins with its kind.
    private static func export(_ request: AdminRequest) async throws(Problem) -> Output<
        RecordPageBody
    > {
        let (limit, omitted) = (try request.limit(), try omittedKinds(request))
        let wantsConstraints = try request.flag("constraints") == true
        var cursor = try PageCursor(request.query("cursor")).inner
        request.audit.describe("stored records of all tenants")
        if cursor.isEmpty {
            try await confirmView(request)
            cursor = [StoredKind.allCases[0].rawValue]
        }
        let stored = try request.storedConfiguration()
        var (items, count, byteCount) = ([JSONValue](), 0, 0)
        while let kind = StoredKind(rawValue: cursor[0]) {
            guard count < limit, byteCount < pageBytesMax else {
                return .json(
                    RecordPageBody(
                        items: items, cursor: PageCursor(inner: cursor).text, constraints: nil))
            }
            guard !omitted.isSuperset(of: names(of: kind)) else {
                cursor = [kind.rawValue + 1]
                continue
            }
            let step = read(kind, at: cursor, in: stored)
            if let item = step.item, !omitted.contains(item["kind"]?.text ?? "") {
                items.append(item)
            }
            count += 1
            byteCount += step.byteCount
            cursor = step.cursor.isEmpty ? [kind.rawValue + 1] : step.cursor
        }
        let constraints = wantsConstraints ? try await RecordConstraints(request) : nil
        return .json(RecordPageBody(items: items, cursor: nil, constraints: constraints))
    }

    /// This node's view may be old. Once it confirms an empty batch, it is current.
    private static func confirmView(_ request: AdminRequest) async throws(Problem) {
        let response = await request.client.ask(.changeConfiguration([]), .any(0))
        if case .configurationChanged = response { return }
        let failure: AdminFailure =
            if case .refused(let cause) = response { cause } else { .unknown }
        var problem = Problem(failure)
        if failure == .unknown || failure == .unavailable {
            problem.detail =
                "the configuration cannot be read without a quorum of the system range; check "
                + "that most nodes are up with `apus ctl cluster status`, then retry"
        }
        throw problem
    }

    private static func omittedKinds(_ request: AdminRequest) throws(Problem) -> Set<String> {
        let omitted = Set((request.query("except") ?? "").split(separator: ",").map { String($0) })
        let known = StoredKind.allCases.filter { $0 != .deletedTenant }.flatMap { names(of: $0) }
        guard omitted.isSubset(of: known) else {
            throw .badRequest(
                "queryInvalid", "'except' must list some of \(known.joined(separator: ", "))")
        }
        return omitted
    }

    private static func names(of kind: StoredKind) -> [String] {
        switch kind {
        case .tenant, .deletedTenant: ["tenants"]
        case .user: ["users"]
        case .rules: ["rules"]
        case .ban: ["bans"]
        case .apiKey: ["keys"]
        case .connector: StoredConnector.Role.allCases.map { "\($0)s" }
        case .stream: ["streams"]
        case .group: ["groups"]
        // These concern the data of this cluster, and must not reach another.
        case .purge, .restorePause, .loginRequirement: []
        }
    }

    private static func read(_ kind: StoredKind, at cursor: [UInt8], in stored: StoredConfiguration)
        -> Step
    {
        func step<Record: StoredRecord>(_ view: (Record) -> JSONValue?) -> Step {
            let page = stored.page(of: Record.self, in: .all, cursor: cursor, limit: 1)
            let record = page.items.first?.record
            let item = record.flatMap(view).map {
                $0["kind"] == nil ? $0.adding(["kind": .text(names(of: kind)[0])]) : $0
            }
            return Step(item: item, byteCount: record?.value.count ?? 0, cursor: page.cursor)
        }
        switch kind {
        case .tenant: return step(tenant)
        case .deletedTenant: return step(deletedTenant)
        case .user: return step(UserEndpoint.exported)
        case .rules: return step(rules)
        case .ban: return step(BanEndpoint.exported)
        case .apiKey: return step(key)
        case .connector: return step(connector)
        case .stream: return step(stream)
        case .group: return step(group)
        case .purge, .restorePause, .loginRequirement:
            return Step(item: nil, byteCount: 0, cursor: [])
        }
    }

    private static func tenant(_ record: StoredTenant) -> JSONValue? {
        let settings = record.settings.listing.map { setting -> JSONMember in
            switch SettingJSON(setting.row, setting.value) {
            case .flag(let flag): JSONMember(setting.row.name, .flag(flag))
            case .number(let number): JSONMember(setting.row.name, .integer(number))
            case .string(let text): JSONMember(setting.row.name, .text(text))
            }
        }
        return .fields(["name": .text(record.name.text), "settings": .object(settings)])
    }

    private static func deletedTenant(_ record: StoredDeletedTenant) -> JSONValue? {
        .fields(["name": .text(record.name.text), "deleted": .flag(true)])
    }

    private static func rules(_ record: StoredRules) -> JSONValue? {
        .fields([
            "tenant": record.tenant.map { .text($0.text) }, "format": .text(record.format.rawValue),
            "text": .text(record.text),
            "locked": record.tenant == nil ? nil : .flag(record.isLocked),
        ])
    }

    private static func key(_ record: StoredAPIKey) -> JSONValue? {
        .fields([
            "name": .text(record.name), "tenant": record.tenant.map { .text($0.text) },
            "role": .text(record.role.rawValue),
            "sha256": .text(String(hexEncoding: record.digest)),
            "expiresAt": record.expiresAt.map { .number($0.milliseconds) },
        ])
    }

    private static func connector(_ record: StoredConnector) -> JSONValue? {
        guard !record.isDeleted else { return nil }
        return .fields([
            "kind": .text("\(record.role)s"), "name": .text(record.name),
            "paused": .flag(record.isPaused),
            "definition": try? JSONReader.decode(record.definition),
        ])
    }

    private static func stream(_ record: StoredStream) -> JSONValue? {
        guard !record.isDeleted else { return nil }
        return .fields([
            "name": .text(record.name), "tenant": .text(record.tenant.text),
            "definition": StreamDefinitionBody(record).jsonValue,
        ])
    }

    private static func group(_ record: StoredGroup) -> JSONValue? {
        guard !record.isDeleted else { return nil }
        return .fields([
            "name": .text(record.name), "tenant": .text(record.tenant.text),
            "definition": GroupDefinitionBody(record).jsonValue,
        ])
    }
}
