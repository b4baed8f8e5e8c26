import Base

/// A query for the longest queues in one part of a range.
///
/// ```
///   tenant s16 | of groups u8 | first bucket u16 | limit u16
/// ```
package struct BacklogQuery: Equatable, Sendable, WireRecord {
    /// Empty for all tenants.
    package var tenant: [UInt8]
    /// Selects all shared groups, instead of the persistent sessions that have a backlog.
    package var isOfGroups: Bool
    package var firstBucket: UInt16 = 0
    package var limit: UInt16

    package init(tenant: [UInt8], isOfGroups: Bool, limit: UInt16) {
        self.tenant = tenant
        self.isOfGroups = isOfGroups
        self.limit = limit
    }

    package static var blank: Self { Self(tenant: [], isOfGroups: false, limit: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.bytes16(&tenant)
        wire.lenientFlag(&isOfGroups)
        wire.field(&firstBucket)
        wire.field(&limit)
    }
}

/// The response to a `BacklogQuery`.
///
/// ```
///   list16 of (tenant s16 | client ID s16 | messages u32) | is truncated u8 | next bucket u32
/// ```
package struct BacklogPage: Equatable, Sendable, InboxResponse {
    /// One queue.
    package struct Entry: Equatable, Sendable {
        package var name: SessionName
        package var messages: UInt32
    }

    /// The longest first.
    package var entries: [Entry] = []
    /// Whether the part has further queues that the query selects.
    package var isTruncated = false
    /// The bucket at which to continue, which may be in the next range. Nil after the last bucket.
    package var nextBucket: UInt16?

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.list(&entries, .u16, blank: Entry(name: .blank, messages: 0)) { wire, entry in
            wire.field(&entry.name)
            wire.field(&entry.messages)
        }
        wire.lenientFlag(&isTruncated)
        wire.nextBucket(&nextBucket)
    }
}
