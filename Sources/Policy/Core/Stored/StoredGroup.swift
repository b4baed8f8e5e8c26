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
    package let filter: String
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
        var writer = ByteWriter()
        writer.append(bigEndian: ageMilliseconds)
        writer.append(bigEndian: UInt64(queueBytes))
        writer.append(strategy.code)
        writer.append(keepsWithoutMembers ? 1 : 0)
        writer.append(isDeleted ? 1 : 0)
        writer.append(Array(filter.utf8))
        guard limitsFailures else { return writer.array }
        writer.append(UInt8(0))
        writer.append(bigEndian: UInt16(clamping: deliveriesMax))
        writer.append(bigEndian: UInt64(acknowledgementTimeout / .milliseconds(1)))
        return writer.array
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
        var text: [UInt8] = []
        while !reader.isAtEnd {
            let byte = try reader.readUInt8(value)
            guard byte == 0 else {
                text.append(byte)
                continue
            }
            deliveriesMax = Int(try reader.readUInt16(value))
            acknowledgementTimeout = .milliseconds(try reader.readUInt64(value))
            break
        }
        guard !text.isEmpty, reader.isAtEnd else { throw ByteShortage() }
        filter = String(decoding: text, as: UTF8.self)
    }
}
