import Base

/// The tombstone of a deleted tenant or user whose data is still being removed. It exists from
/// `ClusterVersion.purges`, and has no value.
///
/// It is stored in the batch that deletes the tenant or the user, and is deleted after the last of
/// the data. Until then no client of that name may connect, and nothing can be stored for a purged
/// tenant. A successor of the same name therefore never meets the old data. Afterwards, a
/// `StoredDeletedTenant` keeps the clients of a tenant out.
package struct StoredPurge: StoredRecord {
    package static let kind = StoredKind.purge

    package let tenant: TenantName
    /// Nil for the whole tenant. Of a user, the sessions and the delayed messages are removed.
    package let user: String?

    package init(tenant: TenantName, user: String? = nil) {
        self.tenant = tenant
        self.user = user
    }

    package var key: StoredKey {
        StoredKey(kind: .purge, tenant: tenant, name: Array((user ?? "").utf8))
    }

    package var problem: String? { user == "" ? "a user's name must not be empty" : nil }
    package var value: [UInt8] { [] }

    package init?(key: StoredKey, value: [UInt8]) {
        guard let tenant = key.tenant else { return nil }
        let name = key.name
        self.init(tenant: tenant, user: name.isEmpty ? nil : String(decoding: name, as: UTF8.self))
    }

    /// Why nothing can be stored for a tenant during its purge, with the remedy.
    package static func refusal(for tenant: TenantName) -> String {
        "tenant '\(tenant)' is being purged; retry when `apus ctl tenants show \(tenant)` no "
            + "longer says so"
    }
}

extension StoredConfiguration {
    /// Whether the data of a tenant, or with `user` the sessions of that user, are being removed.
    package func isPurging(_ tenant: TenantName, user: String? = nil) -> Bool {
        self[.purge].count > 0
            && self[.purge][StoredPurge(tenant: tenant, user: user).key.bytes] != nil
    }

    /// The tenants whose purge has begun or ended after a revision; nil if that is not known.
    package func tenantsPurged(after revision: UInt64) -> [TenantName]? {
        purgeSteps.tenants(after: revision)
    }

    /// Whether a tenant is being purged, or was deleted and not created again.
    package func isGone(_ tenant: TenantName) -> Bool { isPurging(tenant) || isDeleted(tenant) }
}
