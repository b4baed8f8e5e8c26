import Base
import MQTT

/// The definition of a declared shared group. Stored from `ClusterVersion.budgets`.
///
/// ```
///   value:  age in milliseconds u64 | queue bytes u64 | strategy u8 | keeps u8 | is deleted u8
///           | filter [ | 00 | deliveries u16 | acknowledgement timeout in milliseconds u64 ]
/// ```
/// The part in brackets is stored only if `limitsFailures`, from `ClusterVersion.definitions` on.
package struct StoredGroup: StoredRecord {
    package static let kind = StoredKind.group
    /// The declared groups of the cluster. Every node keeps their definitions in memory.
    package static let clusterMax = 4_096
    /// Far below `clusterMax`, so that one tenant cannot take them all.
    package static let tenantMax = 256

    package let tenant: TenantName
    package let name: String
    package private(set) var filter: String
    package var strategy = GroupStrategy.balanced
    package var keepsWithoutMembers = false
    /// Zero for no limit, and for the tenant's limit.
    package var age = Duration.zero
    package var queueBytes = 0
    /// A message that fails this often becomes a dead letter. Zero for no limit.
    package var deliveriesMax = 0
    /// A member that does not acknowledge its oldest message in this time is disconnected. Zero for
    /// no limit.
    package var acknowledgementTimeout = Duration.zero
    /// The record is a tombstone, and is removed after the group's route.
    package var isDeleted = false

    package init(_ name: String, in tenant: TenantName, filter: String) {
        self.name = name
        self.tenant = tenant
        self.filter = filter
    }

    package var key: StoredKey { .group(name, in: tenant) }
    package var subject: String { "declared group '\(name)'" }
    /// What its members subscribe to.
    package var subscription: String { "$share/\(name)/\(filter)" }
    package var ageMilliseconds: UInt64 { UInt64(age / .milliseconds(1)) }
    package var limitsFailures: Bool { deliveriesMax > 0 || acknowledgementTimeout > .zero }

    package var problem: String? {
        TenantName(name) == nil || !TopicFilter.isValid(Array(subscription.utf8))
            ? "the name or the filter is not valid" : nil
    }

    package var value: [UInt8] {
        var copy = self
        return Wire.encode { copy.code(&$0) }
    }

    package init?(key: StoredKey, value: [UInt8]) {
        guard let tenant = key.tenant else { return nil }
        self.init(String(decoding: key.name, as: UTF8.self), in: tenant, filter: "")
        guard Wire.decode(value, { code(&$0) }) != nil, problem == nil else { return nil }
    }

    private mutating func code(_ wire: inout Wire) {
        wire.milliseconds(&age)
        wire.field(&queueBytes)
        wire.field(&strategy)
        wire.lenientFlag(&keepsWithoutMembers)
        wire.lenientFlag(&isDeleted)
        var text = Array(filter.utf8)
        wire.bytes(&text, count: wire.unread.firstIndex(of: 0) ?? wire.unread.count)
        wire.require(!text.isEmpty)
        filter = String(decoding: text, as: UTF8.self)
        guard wire.continues(if: limitsFailures) else { return }
        var separator: UInt8 = 0
        wire.field(&separator)
        wire.number(&deliveriesMax, .u16)
        wire.milliseconds(&acknowledgementTimeout)
        wire.require(wire.unread.isEmpty)
    }
}
