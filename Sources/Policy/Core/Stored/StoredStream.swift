import Base

/// The definition of a stream. Stored from `ClusterVersion.budgets`.
///
/// ```
///   value:  number u64 | age in milliseconds u64 | bytes u64 | partitions u8
///           | key level u8 (255 for the topic) | is deleted u8 | created at u64
///           | filters, separated by 0
/// ```
package struct StoredStream: StoredRecord {
    package static let kind = StoredKind.stream
    package static let partitionsMax = 64
    package static let keyLevelMax = 63
    /// A partition cannot be split, and moves to another node as one snapshot.
    package static let partitionBytes = (64 << 10)...(4 << 30)
    /// The partitions of all streams, and of those of one tenant.
    package static let clusterPartitionsMax = 1_024
    package static let tenantPartitionsMax = 256

    package let tenant: TenantName
    package let name: String
    /// A random number that distinguishes the partitions from those of earlier streams of this
    /// name.
    package var number: UInt64
    package var createdAt = WallTime.zero
    package var topics: [String]
    /// The topic level that is the key, or nil for the whole topic.
    package var keyLevel: Int?
    package var partitions = 1
    package var age = Duration.seconds(7 * 86_400)
    package var bytes = 1 << 30
    /// The record is a tombstone, and is removed after its partitions.
    package var isDeleted = false

    package init(_ name: String, in tenant: TenantName, number: UInt64, topics: [String]) {
        (self.name, self.tenant, self.number, self.topics) = (name, tenant, number, topics)
    }

    package var key: StoredKey { .stream(name, in: tenant) }
    package var keyText: String { keyLevel.map { "topic[\($0)]" } ?? "topic" }
    package var subject: String { "stream '\(name)'" }
    package var ageMilliseconds: UInt64 { UInt64(age / .milliseconds(1)) }

    package var problem: String? {
        guard TenantName(name) != nil, (1...Self.partitionsMax).contains(partitions),
            keyLevel ?? 0 <= Self.keyLevelMax
        else { return "the name, the key or the number of partitions is not valid" }
        return nil
    }

    package var value: [UInt8] {
        let sizes = [number, ageMilliseconds, UInt64(bytes)].flatMap(\.bigEndianBytes)
        let form: [UInt8] = [UInt8(partitions), UInt8(keyLevel ?? 255), isDeleted ? 1 : 0]
        let head = sizes + form + createdAt.milliseconds.bigEndianBytes
        return head + topics.joined(separator: "\0").utf8
    }

    package init?(key: StoredKey, value: [UInt8]) {
        guard let tenant = key.tenant, value.count > 35 else { return nil }
        self.init(
            String(decoding: key.name, as: UTF8.self), in: tenant,
            number: UInt64(bigEndianBytes: value[...]),
            topics: value[35...].split(separator: 0).map { String(decoding: $0, as: UTF8.self) })
        createdAt = WallTime(milliseconds: UInt64(bigEndianBytes: value[27...]))
        age = .milliseconds(UInt64(bigEndianBytes: value[8...]))
        bytes = Int(clamping: UInt64(bigEndianBytes: value[16...]))
        (partitions, keyLevel, isDeleted) = (
            Int(value[24]), value[25] == 255 ? nil : Int(value[25]), value[26] != 0
        )
        guard problem == nil else { return nil }
    }
}
