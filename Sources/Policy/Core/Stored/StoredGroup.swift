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
    /// The declared groups of the cluster. Every node keeps their definitions in memory.
    package static let clusterMax = 4_096
    /// Far below `clusterMax`, so that one tenant cannot take them all.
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
        self.name = name
        self.tenant = tenant
        self.filter = filter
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
        var writer = ByteWriter()
        writer.append(bigEndian: ageMilliseconds)
        writer.append(bigEndian: UInt64(queueBytes))
        writer.append(strategy.code)
        writer.append(keepsWithoutMembers ? 1 : 0)
        writer.append(isDeleted ? 1 : 0)
        return writer.array + filter.utf8
    }

    package init?(key: StoredKey, value: [UInt8]) {
        guard let tenant = key.tenant else { return nil }
        let name = String(decoding: key.name, as: UTF8.self)
        let decoded = value.withRawSpan { try? Self(name, in: tenant, decoding: $0) }
        guard let decoded, decoded.problem == nil else { return nil }
        self = decoded
    }

    private init(_ name: String, in tenant: TenantName, decoding value: RawSpan)
        throws(ByteShortage)
    {
        self.name = name
        self.tenant = tenant
        var reader = ByteReader(value)
        age = .milliseconds(try reader.readUInt64(value))
        queueBytes = Int(clamping: try reader.readUInt64(value))
        strategy = GroupStrategy(code: try reader.readUInt8(value))
        keepsWithoutMembers = try reader.readUInt8(value) != 0
        isDeleted = try reader.readUInt8(value) != 0
        guard !reader.isAtEnd else { throw ByteShortage() }
        filter = value.string(try reader.take(reader.remaining))
    }
}
