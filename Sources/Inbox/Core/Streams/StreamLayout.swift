import Base
import MQTT

/// What never changes about a stream: the names of its partitions, and the key that divides its
/// messages among them. Streams exist from `ClusterVersion.budgets`.
///
/// ```
///   client ID of a partition:  \0$stream/NAME/NUMBER/KK/PP-NN
/// ```
/// KK is the key's topic level, or 99 for the whole topic. The rest is as in `SinkQueueID`, because
/// publishers treat a partition as a sink's queue that is never full.
package struct StreamLayout: Hashable, Sendable, WireRecord {
    private static var wholeTopic: Int { 99 }

    package private(set) var name: String
    /// Distinguishes the stream from earlier ones with its name.
    package private(set) var number: UInt64
    /// Nil if the key is the whole topic.
    package private(set) var keyLevel: Int?
    package private(set) var partitions: Int

    package init(name: String, number: UInt64, keyLevel: Int?, partitions: Int) {
        self.name = name
        self.number = number
        self.keyLevel = keyLevel
        self.partitions = partitions
    }

    package var origin: [UInt8] {
        let level = keyLevel ?? Self.wholeTopic
        return QueueRole.stream.clientID(
            "\(name)/\(String(number, radix: 36))/\(level / 10)\(level % 10)".utf8)
    }

    package func partition(_ number: Int, of tenant: [UInt8]) -> SessionName {
        SessionName(
            tenant: tenant, clientID: SinkQueueID.partition(number, of: partitions, origin: origin))
    }

    static func keyLevel(ofPartition id: UnsafeRawBufferPointer) -> Int? {
        let level = Int(id[id.count - 8] & 15) * 10 + Int(id[id.count - 7] & 15)
        return level == wholeTopic ? nil : level
    }

    /// A topic without the level has the empty key.
    package static func key(of topic: UnsafeRawBufferPointer, level: Int?) -> UnsafeRawBufferPointer
    {
        guard let level else { return topic }
        var rest = topic[...]
        for _ in 0..<level { rest = rest.drop { $0 != UInt8(ascii: "/") }.dropFirst() }
        return UnsafeRawBufferPointer(rebasing: rest.prefix { $0 != UInt8(ascii: "/") })
    }

    /// The bits of a key's hash that the index stores.
    static func tag(of key: UnsafeRawBufferPointer) -> UInt32 { UInt32(BucketHash.hash(key) >> 32) }

    /// The partition and the tag of the only key that a filter matches, or nil if it matches many.
    package func onlyKey(of filter: [UInt8]) -> (partition: Int, tag: UInt32)? {
        filter.withUnsafeBytes { filter in
            let key = Self.key(of: filter, level: keyLevel)
            guard !key.isEmpty, !key.contains(UInt8(ascii: "+")), !key.contains(UInt8(ascii: "#"))
            else { return nil }
            return (SinkQueueID.partition(of: key, among: partitions), Self.tag(of: key))
        }
    }

    package static var blank: Self { Self(name: "", number: 0, keyLevel: nil, partitions: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.lenientText(&name)
        wire.field(&number)
        var level = keyLevel ?? Self.wholeTopic
        wire.number(&level, .u8)
        keyLevel = level == Self.wholeTopic ? nil : level
        wire.number(&partitions, .u8)
    }
}
