import Base
import JSONCoding
import KV
import Policy
import Queues

/// What decides, besides the exported records, whether this node accepts a record. With it,
/// `apus ctl import` checks a file of any size without storing it.
enum RecordConstraints {
    static func json(_ request: AdminRequest) async throws(Problem) -> JSONValue {
        let store = request.configurationStore
        let table = store.tenants.snapshot
        let version = try await request.client.activeVersion()
        let streamBytes = try await StreamEndpoint.run(request) {
            try $0.budget(beside: StoredStream("any", in: .standard, number: 0, topics: []))
        }
        let tenants = table.names.compactMap { name in
            table.configuredOverrides(of: name).map { JSONMember(name.text, json($0.listing)) }
        }
        let deleted = store.snapshot.definitions.map(\.record).filter(\.isDeleted)
        return [
            "clusterVersion": .integer(Int(version.rawValue)), "streamBytes": .integer(streamBytes),
            "sinksMax": .integer(store.connectorsMax),
            "bodyBytesMax": .integer(request.admin.bodyBytesMax),
            "votersMax": .integer(ClusterSettings.voterCounts.upperBound),
            "tenantDefaults": defaults(of: table), "tenants": .object(tenants),
            "deleting": .list(deleted.map { .text("\($0.key.tenant?.text ?? "")/\($0.subject)") }),
        ]
    }

    /// The settings of a tenant that has none of its own, where they are not the built-in ones.
    private static func defaults(of table: TenantTable) -> JSONValue {
        let other = (0...).lazy.compactMap { TenantName("t\($0)") }.first { !table.isKnown($0) }
        let settings = table.inheritedSettings(for: other ?? .standard)
        let rows = SettingTable.rows.filter { $0.read(settings) != $0.defaultValue }
        return json(rows.map { ($0, $0.read(settings)) })
    }

    private static func json(_ settings: [(row: SettingRow, value: SettingValue)]) -> JSONValue {
        .object(settings.map { JSONMember($0.row.name, .text($0.row.text($0.value))) })
    }
}
