import Base
import Policy

/// A tenant with its settings and the number of its records.
package struct TenantBody: ResponseBody {
    package let name: String
    package let settings: [String: SettingJSON]
    package var fileSettings, inheritedSettings, effectiveSettings: [String: SettingJSON]?
    package var source: String?
    package var connections: Int?
    package var rates: TenantRatesBody?
    package let users, bans, keys: Int
    package let hasRules: Bool
    package let isBeingPurged, isDeleted: Bool?
    package let revision: UInt64?
    package var warnings: [String]?

    package init(
        _ tenant: TenantName, _ overrides: TenantOverrides?, _ revision: UInt64?,
        _ stored: StoredConfiguration
    ) {
        name = tenant.text
        settings = SettingJSON.object(overrides?.listing ?? [])
        users = stored.count(of: .user, in: .only(tenant))
        bans = stored.count(of: .ban, in: .only(tenant))
        keys = stored.count(of: .apiKey, in: .only(tenant))
        hasRules = stored.count(of: .rules, in: .only(tenant)) > 0
        isBeingPurged = stored.isPurging(tenant) ? true : nil
        isDeleted = stored.isDeleted(tenant) ? true : nil
        self.revision = revision
    }

    package init(_ tenant: TenantName, _ stored: StoredConfiguration) {
        let found = stored.tenant(tenant)
        self.init(tenant, found?.record.settings, found?.revision, stored)
    }

    package mutating func addSource(_ tenant: TenantName, _ table: TenantTable) {
        fileSettings = table.configuredOverrides(of: tenant).map {
            SettingJSON.object($0.listing)
        }
        let other = tenant == .standard ? "builtIn" : "implicit"
        source = revision != nil ? "store" : fileSettings != nil ? "file" : other
    }

    package mutating func addAllSettings(_ tenant: TenantName, _ table: TenantTable) {
        func object(_ settings: TenantSettings) -> [String: SettingJSON] {
            SettingJSON.object(SettingTable.rows.map { ($0, $0.read(settings)) })
        }
        addSource(tenant, table)
        inheritedSettings = object(table.inheritedSettings(for: tenant))
        effectiveSettings = object(table.settings(for: tenant))
    }
}

/// All stored settings of a tenant.
package struct TenantRequestBody: Decodable {
    package var settings: [String: SettingJSON]?
}

/// The settings of a tenant to change or reset.
package struct TenantPatchBody: Decodable {
    package var settings: [String: SettingJSON]?
    package var reset: [String]?
}
