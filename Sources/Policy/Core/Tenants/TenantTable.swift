/// The known tenants and their settings. A value type that only the control plane modifies.
///
/// Settings come from four layers, each overriding the previous one: the built-in defaults, the
/// configuration's `tenantDefaults`, the configuration's entry for the tenant, and the values that
/// the API stored in `system`. Every change increments the epoch, which tells the loops that their
/// copies are stale (see `TenantStore` and `TenantCache`).
package struct TenantTable: Sendable {
    /// The maximum number of tenants with their own settings. Bounds the table.
    package static let maximumTenants = 100_000

    /// Starts at 1 and increases with every change.
    package private(set) var epoch: UInt64 = 1
    /// Whether to accept clients of a tenant that neither the configuration nor the API defines.
    package var acceptsUnknown = true
    private var defaults = TenantOverrides()
    private var configured: [TenantName: TenantOverrides] = [:]
    private var stored: [TenantName: TenantOverrides] = [:]
    /// The tenants that have a `StoredDeletedTenant`. They do not count against `maximumTenants`.
    private var deleted: Set<TenantName> = []

    package init() {}

    package func settings(for tenant: TenantName) -> TenantSettings {
        let named = inheritedSettings(for: tenant)
        let settings = stored[tenant]?.applied(to: named) ?? named
        // Layers that are each valid may conflict when combined. In that case ignore the top layer.
        return settings.contradictions.isEmpty ? settings : named
    }

    /// The settings without the layer that the API stored.
    package func inheritedSettings(for tenant: TenantName) -> TenantSettings {
        let base = defaults.applied(to: .standard)
        return configured[tenant]?.applied(to: base) ?? base
    }

    /// The value of `MountPoints`, without the cost of applying all settings. For nil, it is that
    /// of the tenants without settings of their own.
    package func mountPoints(of tenant: TenantName?) -> String {
        let own = tenant.flatMap { stored[$0]?.mountPoints ?? configured[$0]?.mountPoints }
        return own ?? defaults.mountPoints ?? ""
    }

    /// The sorted names of the tenants that have their own value of `MountPoints`.
    package var namesWithMountPoints: [TenantName] {
        let layers = [stored, configured].map { $0.filter { $0.value.mountPoints != nil }.keys }
        return Set(layers.joined()).sorted()
    }

    /// Returns the tenant's entry in the configuration.
    package func configuredOverrides(of tenant: TenantName) -> TenantOverrides? {
        configured[tenant]
    }

    package func isKnown(_ tenant: TenantName) -> Bool {
        tenant == .standard || configured[tenant] != nil || stored[tenant] != nil
    }

    /// Returns whether a client of this tenant may connect.
    package func admits(_ tenant: TenantName) -> Bool {
        (acceptsUnknown || isKnown(tenant)) && (deleted.isEmpty || !isDeleted(tenant))
    }

    /// Whether a tenant was deleted and not created again, whatever the configuration file says.
    package func isDeleted(_ tenant: TenantName) -> Bool { deleted.contains(tenant) }

    /// Returns the settings that the API stored for a tenant.
    package func storedOverrides(of tenant: TenantName) -> TenantOverrides? { stored[tenant] }

    /// The sorted names of the default tenant and of all tenants that have their own settings.
    package var names: [TenantName] {
        Set(configured.keys).union(stored.keys).union([.standard]).sorted()
    }

    mutating func advanceEpoch() { epoch += 1 }

    /// Replaces the layers that come from the configuration. If nothing changed, the epoch stays
    /// the same, so that the loops do not refresh every tenant needlessly.
    package mutating func configure(
        defaults: TenantOverrides, tenants: [TenantName: TenantOverrides], acceptsUnknown: Bool
    ) {
        guard
            defaults != self.defaults || tenants != configured
                || acceptsUnknown != self.acceptsUnknown
        else { return }
        self.defaults = defaults
        configured = tenants
        self.acceptsUnknown = acceptsUnknown
        epoch += 1
    }

    /// Sets the API's settings for a tenant, or removes them if `overrides` is nil.
    package mutating func store(
        _ overrides: TenantOverrides?, for tenant: TenantName
    ) throws(SettingError) {
        guard let overrides else {
            stored[tenant] = nil
            epoch += 1
            return
        }
        guard stored[tenant] != nil || stored.count < Self.maximumTenants else {
            throw .contradiction("tenant limit reached: \(stored.count) tenants already exist")
        }
        if let conflict = conflict(of: overrides, for: tenant) { throw .contradiction(conflict) }
        stored[tenant] = overrides
        epoch += 1
    }

    /// Takes a tenant's settings from the replicated configuration.
    mutating func replaceStored(_ overrides: TenantOverrides?, for tenant: TenantName) {
        stored[tenant] = overrides
        epoch += 1
    }

    /// Takes a tenant's deletion, or its end, from the replicated configuration.
    mutating func setDeleted(_ isDeleted: Bool, for tenant: TenantName) {
        if isDeleted { deleted.insert(tenant) } else { deleted.remove(tenant) }
    }

    /// The sorted names of the tenants whose settings may differ from those in `other`.
    func names(differingFrom other: TenantTable) -> [TenantName] {
        let all = Set(configured.keys).union(stored.keys).union(other.configured.keys)
            .union(other.stored.keys).union([.standard])
        return all.filter {
            defaults != other.defaults || configured[$0] != other.configured[$0]
                || stored[$0] != other.stored[$0]
        }.sorted()
    }

    /// The first conflict that arises if these settings override the configured ones.
    package func conflict(of overrides: TenantOverrides, for tenant: TenantName) -> String? {
        overrides.check(over: inheritedSettings(for: tenant)).errors.first
    }

    /// A table that knows only one tenant.
    func restricted(to tenant: TenantName) -> TenantTable {
        var table = self
        table.configured = configured[tenant].map { [tenant: $0] } ?? [:]
        table.stored = stored[tenant].map { [tenant: $0] } ?? [:]
        table.deleted = isDeleted(tenant) ? [tenant] : []
        return table
    }
}
