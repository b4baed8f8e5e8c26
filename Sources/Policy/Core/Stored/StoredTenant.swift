import Base

/// A tenant with its settings and quotas. They override those of the configuration file.
package struct StoredTenant: StoredRecord {
    package static let kind = StoredKind.tenant

    package var name: TenantName
    package var settings: TenantOverrides

    package init(name: TenantName, settings: TenantOverrides) {
        self.name = name
        self.settings = settings
    }

    package var key: StoredKey { .tenant(name) }

    /// Always nil. Conflicts depend on the node's files: see `ConfigurationStore.problem(with:)`.
    package var problem: String? { nil }

    package var value: [UInt8] { settings.encoded }

    package init?(key: StoredKey, value: [UInt8]) {
        guard let name = key.tenant, let settings = Wire.decode(value, TenantOverrides.read) else {
            return nil
        }
        self.init(name: name, settings: settings)
    }
}
