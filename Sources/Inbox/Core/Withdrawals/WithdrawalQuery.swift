import Base

/// Asks for the next queued messages that `clients purge` selects. The response is a
/// `WithdrawalPage`.
package struct WithdrawalQuery: Equatable, Sendable, WireRecord {
    package private(set) var tenant: [UInt8]
    package private(set) var filter: [UInt8]
    /// Empty for all sessions of the tenant.
    package private(set) var clientID: [UInt8]
    /// Later messages stay.
    package private(set) var before: WallTime
    package var position = WithdrawalPosition()

    package init(tenant: [UInt8], filter: [UInt8], clientID: [UInt8], before: WallTime) {
        self.tenant = tenant
        self.filter = filter
        self.clientID = clientID
        self.before = before
        if !clientID.isEmpty {
            position.bucket = InboxKeys.bucket(tenant: tenant, clientID: clientID)
        }
    }

    package static var blank: Self { Self(tenant: [], filter: [], clientID: [], before: .zero) }

    package mutating func code(_ wire: inout Wire) {
        wire.bytes16(&tenant)
        wire.bytes16(&filter)
        wire.bytes16(&clientID)
        wire.field(&before)
        wire.field(&position)
    }
}

/// The first entry that a search has not examined. Queues are in the order of their buckets, and
/// then of their client IDs.
package struct WithdrawalPosition: Equatable, Sendable, WireRecord {
    package internal(set) var bucket: UInt16 = 0
    var clientID: [UInt8] = []
    var sequence: UInt64 = 0
    /// Whether an earlier page has found messages in this queue, and has counted its session.
    var isCounted = false

    /// The part of all queues that lies before it. Buckets are hashes, so they fill evenly.
    package var percent: Int { Int(bucket) * 100 / BucketHeads.bucketCount }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&bucket)
        wire.bytes16(&clientID)
        wire.field(&sequence)
        wire.field(&isCounted)
    }
}

/// What a part of a purge has found or removed.
package struct WithdrawalCounts: Equatable, Sendable, WireRecord {
    package internal(set) var sessions = 0
    package internal(set) var messages = 0
    package internal(set) var bytes = 0
    /// The selected messages that stay, because their client may have been sent them.
    package internal(set) var inFlight = 0

    package init() {}

    package mutating func add(_ other: Self) {
        sessions += other.sessions
        messages += other.messages
        bytes += other.bytes
        inFlight += other.inFlight
    }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&sessions)
        wire.field(&messages)
        wire.field(&bytes)
        wire.field(&inFlight)
    }
}

/// The response to a `WithdrawalQuery`.
package struct WithdrawalPage: Equatable, Sendable, InboxResponse {
    /// Removes the messages that were found.
    package internal(set) var command = WithdrawCommand.blank
    var inFlight = 0
    /// Nil after the last queue.
    package internal(set) var next: WithdrawalPosition?

    /// What the command would remove.
    package var found: WithdrawalCounts {
        var counts = WithdrawalCounts()
        for queue in command.queues { counts.add(queue.counts) }
        counts.inFlight = inFlight
        return counts
    }

    /// What the command has removed. The page is searched again after a stale result, which then
    /// counts the messages in flight.
    package func removed(by result: WithdrawResult) -> WithdrawalCounts {
        var counts = result.counts
        if !result.isStale { counts.inFlight = inFlight }
        return counts
    }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&command)
        wire.field(&inFlight)
        wire.field(&next)
    }
}
