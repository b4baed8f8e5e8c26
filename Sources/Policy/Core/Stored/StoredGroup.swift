import Base
import MQTT

/// The definition of a declared shared group. Stored from `ClusterVersion.budgets`.
///
/// ```
///   value:  age in milliseconds u64 | queue bytes u64 | strategy u8 | keeps u8 | is deleted u8
///           | filter
/// ```
package struct StoredGroup: StoredRecord {
    package static let kind = StoredKind.group
    /// The declared groups of the cluster, and of one tenant.
    package static let clusterMax = 4_096
    package static let tenantMax = 256

    package let tenant: TenantName
    package let name: String
    package let filter: String
    package var strategy = GroupStrategy.balanced
    package var keepsWithoutMembers = false
    /// Zero for no limit, and for the tenant's limit.
    package var age = Duration.zero
    package var queueBytes = 0
    /// The record is a tombstone, and is removed after the group's route.
    package var isDeleted = false

    package init(_ name: String, in tenant: TenantName, filter: String) {
        (self.name, self.tenant, self.filter) = (name, tenant, filter)
    }

    package var key: StoredKey { .group(name, in: tenant) }
    package var subject: String { "declared group '\(name)'" }
    /// What its members subscribe to.
    package var subscription: String { "$share/\(name)/\(filter)" }
    package var ageMilliseconds: UInt64 { UInt64(age / .milliseconds(1)) }

    package var problem: String? {
        TenantName(name) == nil || !TopicFilter.isValid(Array(subscription.utf8))
            ? "the name or the filter is not valid" : nil
    }

    package var value: [UInt8] {
        let form: [UInt8] = [strategy.code, keepsWithoutMembers ? 1 : 0, isDeleted ? 1 : 0]
        return [ageMilliseconds, UInt64(queueBytes)].flatMap(\.bigEndianBytes) + form + filter.utf8
    }

    package init?(key: StoredKey, value: [UInt8]) {
        guard let tenant = key.tenant, value.count > 19 else { return nil }
        self.init(
            String(decoding: key.name, as: UTF8.self), in: tenant,
            filter: String(decoding: value[19...], as: UTF8.self))
        age = .milliseconds(UInt64(bigEndianBytes: value[...]))
        queueBytes = Int(clamping: UInt64(bigEndianBytes: value[8...]))
        (strategy, keepsWithoutMembers, isDeleted) = (
            GroupStrategy(code: value[16]), value[17] != 0, value[18] != 0
        )
        guard problem == nil else { return nil }
    }
}
