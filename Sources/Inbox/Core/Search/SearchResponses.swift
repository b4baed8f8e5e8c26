import Base

/// The response to a `search` query.
package struct SearchResponse: Equatable, Sendable, InboxResponse {
    /// A session that meets the criteria, with its selected subscriptions if they were requested.
    package struct Match: Equatable, Sendable {
        package var summary: SessionSummary
        package var subscriptions: [StoredSubscription]
    }

    package var matches: [Match]
    /// The start of the next page, which may be in the next range. Empty at the end of the last
    /// range.
    package var cursor: [UInt8]

    package static var blank: Self { Self(matches: [], cursor: []) }

    package mutating func code(_ wire: inout Wire) {
        wire.list(&matches, .u16, blank: Match(summary: .blank, subscriptions: [])) { wire, match in
            wire.field(&match.summary)
            wire.list(&match.subscriptions, .u16)
        }
        wire.bytes16(&cursor)
    }
}

/// The members and the backlog of a shared group.
package struct GroupSummary: Equatable, Sendable, WireRecord {
    /// The filter as its members subscribed to it, such as `$share/group/a/#`.
    package var name: [UInt8] = []
    package var members: UInt32 = 0
    package var onlineMembers: UInt32 = 0
    /// The messages in the group's queue. Leased messages count until they are acknowledged.
    package var queuedMessages: UInt32 = 0
    package var queuedBytes: UInt64 = 0
    /// The messages of that queue that members hold and have not acknowledged.
    package var leasedMessages: UInt32 = 0

    package init() {}

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.bytes16(&name)
        wire.field(&members)
        wire.field(&onlineMembers)
        wire.field(&queuedMessages)
        wire.field(&queuedBytes)
        wire.field(&leasedMessages)
    }
}

/// The response to a `groups` query.
package struct GroupsResponse: Equatable, Sendable, InboxResponse {
    package var groups: [GroupSummary]
    /// As in `SearchResponse`.
    package var cursor: [UInt8]

    package static var blank: Self { Self(groups: [], cursor: []) }

    package mutating func code(_ wire: inout Wire) {
        wire.list(&groups, .u16)
        wire.bytes16(&cursor)
    }
}

/// The result of `expireTenant`.
package struct ExpiryResult: Equatable, Sendable {
    /// The number of sessions that the command has ended.
    package var count: UInt32
    /// The bucket at which to continue, which may be in the next range. Nil after the last bucket.
    package var nextBucket: UInt16?

    package static func decode(_ bytes: [UInt8]) -> ExpiryResult? {
        InboxResult.decode(bytes) {
            ExpiryResult(count: $0.u32(), nextBucket: UInt16(exactly: $0.u32()))
        }
    }
}
