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
        var writer = ByteWriter()
        writer.append(bigEndian: number)
        writer.append(bigEndian: ageMilliseconds)
        writer.append(bigEndian: UInt64(bytes))
        writer.append(UInt8(partitions))
        writer.append(UInt8(keyLevel ?? Self.wholeTopic))
        writer.append(isDeleted ? 1 : 0)
        writer.append(bigEndian: createdAt.milliseconds)
        return writer.array + topics.joined(separator: "\0").utf8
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
        number = try reader.readUInt64(value)
        age = .milliseconds(try reader.readUInt64(value))
        bytes = Int(clamping: try reader.readUInt64(value))
        partitions = Int(try reader.readUInt8(value))
        let level = Int(try reader.readUInt8(value))
        keyLevel = level == Self.wholeTopic ? nil : level
        isDeleted = try reader.readUInt8(value) != 0
        createdAt = WallTime(milliseconds: try reader.readUInt64(value))
        guard !reader.isAtEnd else { throw ByteShortage() }
        let filters = value.array(try reader.take(reader.remaining))
        topics = filters.split(separator: 0).map { String(decoding: $0, as: UTF8.self) }
    }
}
