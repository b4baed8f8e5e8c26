import Base

/// Counts or removes a part of the data of a deleted tenant or user, from `firstBucket` on. Its
/// result is a `PurgeResult`.
///
/// It removes only records whose incarnation is at most `through`. The sender takes that number
/// from an earlier result, so a command that arrives late spares the records of a successor.
/// ```
///   tenant bytes16 | user bytes16 | first bucket u16 | through u64
/// ```
package struct PurgeCommand: Equatable, Sendable, WireRecord {
    private(set) var tenant: [UInt8]
    /// Empty for the whole tenant.
    private(set) var user: [UInt8]
    private(set) var firstBucket: UInt16
    /// With 0, the command only counts.
    private(set) var through: UInt64

    package init(tenant: [UInt8], user: [UInt8], firstBucket: UInt16, through: UInt64) {
        self.tenant = tenant
        self.user = user
        self.firstBucket = firstBucket
        self.through = through
    }

    package static var blank: Self { Self(tenant: [], user: [], firstBucket: 0, through: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.bytes16(&tenant)
        wire.bytes16(&user)
        wire.field(&firstBucket)
        wire.field(&through)
    }
}

/// What a `PurgeCommand` has found in the buckets that it has visited.
package struct PurgeResult: Equatable, Sendable, InboxResponse {
    /// The persistent sessions.
    package internal(set) var sessions = 0
    /// The shared groups, and the queues in sinks for all tenants, that have messages.
    package internal(set) var backlogs = 0
    package internal(set) var delayedMessages = 0
    /// All records with something that the purge must remove or wait for.
    package internal(set) var records = 0
    /// The highest incarnation among them.
    package internal(set) var newest: UInt64 = 0
    var next = 0

    /// The bucket at which to continue, which may be in the next range. Nil after the last bucket.
    package var nextBucket: UInt16? { UInt16(exactly: next) }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.number(&sessions, .u32)
        wire.number(&backlogs, .u32)
        wire.number(&delayedMessages, .u32)
        wire.number(&records, .u32)
        wire.field(&newest)
        wire.number(&next, .u32)
    }
}
