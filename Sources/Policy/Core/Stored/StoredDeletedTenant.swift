import Base

/// Says that a tenant was deleted. It has no value, and exists where the cluster version has
/// `remembersDeletedTenants`.
///
/// Tokens, certificates and password files outlast a tenant, but its rules, bans and quotas do not.
/// So the tenant's clients are refused, and nothing is stored for it, until it is created again.
/// Invariant: a tenant never has both this record and a `StoredTenant`, and `default` has none.
package struct StoredDeletedTenant: StoredRecord {
    package static let kind = StoredKind.deletedTenant

    package let name: TenantName

    package init(name: TenantName) { self.name = name }

    package init?(key: StoredKey, value: [UInt8]) {
        guard let name = key.tenant else { return nil }
        self.init(name: name)
    }

    package var key: StoredKey { StoredKey(kind: .deletedTenant, tenant: name, name: []) }
    package var value: [UInt8] { [] }

    package var problem: String? {
        name == .standard ? "the tenant '\(name)' always exists, and cannot be deleted" : nil
    }

    /// Why a cluster of an earlier version cannot store the record, with the remedy.
    package static let versionRefusal =
        "the cluster's version cannot store a deleted tenant; run `apus ctl cluster finalize`"

    /// Why a client or a record of a deleted tenant is refused, with the remedy.
    package static func refusal(for tenant: TenantName) -> String {
        "tenant '\(tenant)' was deleted; create it again with `apus ctl tenants set \(tenant)`"
    }
}

extension StoredConfiguration {
    /// Whether a tenant was deleted and not created again. Its purge may still be running.
    package func isDeleted(_ tenant: TenantName) -> Bool {
        self[.deletedTenant].count > 0
            && self[.deletedTenant][StoredDeletedTenant(name: tenant).key.bytes] != nil
    }

    /// Why no record but the tenant's own can be stored for it, with the remedy; nil if any can.
    package func obstacle(toRecordsOf tenant: TenantName) -> String? {
        if isPurging(tenant) { return StoredPurge.refusal(for: tenant) }
        return isDeleted(tenant) ? StoredDeletedTenant.refusal(for: tenant) : nil
    }

    /// Whether the deletion of its tenant forbids a change. A purge would delete such a record, or
    /// leave it to the next tenant.
    func isRefusedByDeletion(_ change: StoredChange) -> Bool {
        guard change.value != nil, let tenant = change.key.tenant else { return false }
        switch change.key.kind {
        case .tenant: return isPurging(tenant)
        case .user, .rules, .ban, .apiKey: return isPurging(tenant) || isDeleted(tenant)
        // Only an import stores this directly, and it must not shut out a tenant that exists.
        case .deletedTenant:
            let kinds: [StoredKind] = [.tenant, .user, .rules, .ban, .apiKey]
            return tenant == .standard || kinds.contains { count(of: $0, in: .only(tenant)) > 0 }
        // A definition must be able to become a tombstone.
        case .connector, .stream, .group, .purge, .restorePause, .loginRequirement: return false
        }
    }

    /// What a change does to the `StoredDeletedTenant` of its tenant, in the same revision. The end
    /// of a purge stores the record too, because the purge may have begun at an earlier version.
    func deletionChange(following change: StoredChange) -> StoredChange? {
        guard let tenant = change.key.tenant, tenant != .standard else { return nil }
        let record = StoredDeletedTenant(name: tenant)
        if change.key.kind == .tenant, change.value != nil {
            return isDeleted(tenant) ? .delete(record.key) : nil
        }
        guard change.key.kind == .purge, change.key.name.isEmpty, !isDeleted(tenant) else {
            return nil
        }
        return StoredChange(key: record.key, value: record.value, condition: .always)
    }

    /// The tenants that are deleted in only one of this configuration and `old`.
    func deletionChanges(since old: StoredConfiguration) -> [(TenantName, isDeleted: Bool)] {
        self[.deletedTenant].keys(differingFrom: old[.deletedTenant]).compactMap { key in
            StoredKey(bytes: key[...])?.tenant.map { ($0, isDeleted($0)) }
        }
    }
}
