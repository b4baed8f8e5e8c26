import Base
import MQTT

/// Identifies a delayed message within its shard. The IDs of delays come before those of dates,
/// and each kind is in the order of publishing.
package struct DelayedID: Comparable, Sendable, WireRecord {
    /// Marks a wall time in `dueAt`, from `ClusterVersion.definitions` on.
    package static var dateBase: UInt64 { 1 << 56 }

    /// Milliseconds of range time, or `dateBase` plus milliseconds of wall time.
    package private(set) var dueAt: UInt64
    package private(set) var number: UInt64

    package init(dueAt: UInt64, number: UInt64) {
        self.dueAt = dueAt
        self.number = number
    }

    package init(date: WallTime, number: UInt64) {
        self.init(dueAt: Self.dateBase &+ date.milliseconds, number: number)
    }

    /// The wall time at which the message is due. Nil if it is due at a range time.
    package var date: WallTime? {
        dueAt >= Self.dateBase ? WallTime(milliseconds: dueAt - Self.dateBase) : nil
    }

    package static func < (left: Self, right: Self) -> Bool {
        (left.dueAt, left.number) < (right.dueAt, right.number)
    }

    package static var blank: Self { Self(dueAt: 0, number: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&dueAt)
        wire.field(&number)
    }
}

/// The records among which a tenant's delayed messages are divided by topic. Their number and names
/// are part of the storage format, from `ClusterVersion.budgets` on.
package enum DelayedShards {
    package static let count = 16
    /// The messages of one shard. It bounds the index, which is in memory.
    package static let messagesMax = 1 << 20
    /// Due messages enter a shard's outbox only while it has fewer entries.
    static let outboxMax = 64
    /// What one query returns, besides its first message, and how many entries it examines.
    static let pageBytes = 256 << 10
    static let scannedMax = 65_536

    package static func name(_ shard: Int, of tenant: [UInt8]) -> SessionName {
        SessionName(tenant: tenant, clientID: QueueRole.delayed.clientID(String(shard).utf8))
    }

    package static func hash(of topic: [UInt8]) -> UInt32 { UInt32(BucketHash.hash(topic) >> 32) }
    package static func shard(of topicHash: UInt32) -> Int { Int(topicHash) % count }
}
