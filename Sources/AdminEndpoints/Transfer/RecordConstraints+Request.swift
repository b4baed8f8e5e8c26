import APIModel
import Admin
import Base
import KV
import Policy
import Queues

extension RecordConstraints {
    init(_ request: AdminRequest) async throws(Problem) {
        self.init()
        let store = request.configurationStore
        let table = store.tenants.snapshot
        clusterVersion = try await request.client.activeVersion().rawValue
        streamBytes = try await StreamEndpoint.run(request) {
            try $0.budget(beside: StoredStream("any", in: .standard, number: 0, topics: []))
        }
        sinksMax = store.connectorsMax
        bodyBytesMax = request.admin.bodyBytesMax
        votersMax = ClusterSettings.voterCounts.upperBound
        tenantDefaults = Self.defaults(of: table)
        for name in table.names {
            tenants[name.text] = table.configuredOverrides(of: name).map { Self.texts($0.listing) }
        }
        let deleted = store.snapshot.definitions.map(\.record).filter(\.isDeleted)
        deleting = deleted.map { "\($0.key.tenant?.text ?? "")/\($0.subject)" }
    }

    /// The settings of a tenant that has none of its own, where they are not the built-in ones.
    private static func defaults(of table: TenantTable) -> [String: String] {
        let other = (0...).lazy.compactMap { TenantName("t\($0)") }.first { !table.isKnown($0) }
        let settings = table.inheritedSettings(for: other ?? .standard)
        let rows = SettingTable.rows.filter { $0.read(settings) != $0.defaultValue }
        return texts(rows.map { ($0, $0.read(settings)) })
    }

    private static func texts(_ settings: [(row: SettingRow, value: SettingValue)]) -> [String:
        String]
    {
        Dictionary(settings.map { ($0.row.name, $0.row.text($0.value)) }) { $1 }
    }
}
