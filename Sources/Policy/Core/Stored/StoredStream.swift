import Base
import MQTT

/// The definition of a stream. Stored from `ClusterVersion.budgets`.
///
/// ```
///   value:  number u64 | age in milliseconds u64 | bytes u64 | partitions u8
///           | key level u8 (255 for the topic) | is deleted u8 | created at u64
///           | filters, separated by 0
/// ```
package struct StoredStream: StoredRecord {
    package static let kind = StoredKind.stream
    /// A reader follows every partition, and its position has an offset for each.
    package static let partitionsMax = 64
    /// The level is stored in one byte, and must stay below `wholeTopic`.
    package static let keyLevelMax = 63
    /// A partition cannot be split, and moves to another node as one snapshot.
    package static let partitionBytes = (64 << 10)...(4 << 30)
    /// The partitions of all streams. Each is a queue with routes of its own.
    package static let clusterPartitionsMax = 1_024
    /// A quarter of the cluster's, so that one tenant cannot take them all.
    package static let tenantPartitionsMax = 256
    /// The stored key level of a stream whose key is the whole topic.
    private static let wholeTopic = 255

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
    package var bytes = Self.defaultBytes
    package static var defaultBytes: Int { 1 << 30 }
    /// The record is a tombstone, and is removed after its partitions.
    package var isDeleted = false

    package init(_ name: String, in tenant: TenantName, number: UInt64, topics: [String]) {
        self.name = name
        self.tenant = tenant
        self.number = number
        self.topics = topics
    }

    package var key: StoredKey { .stream(name, in: tenant) }
    package var keyText: String { keyLevel.map { "topic[\($0)]" } ?? "topic" }
    package var subject: String { "stream '\(name)'" }
    package var ageMilliseconds: UInt64 { UInt64(age / .milliseconds(1)) }

    /// Whether the stream takes messages with this topic.
    package func keeps(_ topic: [UInt8]) -> Bool {
        guard !isDeleted else { return false }
        return topics.contains { filter in
            Array(filter.utf8).withRawSpan {
                TopicMatch.matches(filter: $0, topic: topic.span.bytes)
            }
        }
    }

    package var problem: String? {
        guard TenantName(name) != nil, (1...Self.partitionsMax).contains(partitions),
            keyLevel ?? 0 <= Self.keyLevelMax
        else { return "the name, the key or the number of partitions is not valid" }
        return nil
    }

    package var value: [UInt8] {
        var copy = self
        return Wire.encode { copy.code(&$0) }
    }

    package init?(key: StoredKey, value: [UInt8]) {
        guard let tenant = key.tenant else { return nil }
        self.init(String(decoding: key.name, as: UTF8.self), in: tenant, number: 0, topics: [])
        guard Wire.decode(value, { code(&$0) }) != nil, problem == nil else { return nil }
    }

    private mutating func code(_ wire: inout Wire) {
        wire.field(&number)
        wire.milliseconds(&age)
        wire.field(&bytes)
        wire.number(&partitions, .u8)
        var level = keyLevel ?? Self.wholeTopic
        wire.number(&level, .u8)
        keyLevel = level == Self.wholeTopic ? nil : level
        wire.lenientFlag(&isDeleted)
        wire.field(&createdAt)
        var filters = Array(topics.joined(separator: "\0").utf8)
        wire.rest(&filters)
        wire.require(!filters.isEmpty)
        topics = filters.split(separator: 0).map { String(decoding: $0, as: UTF8.self) }
    }
}
