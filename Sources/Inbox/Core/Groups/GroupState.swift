import Base

/// The response to `InboxQuery.groupState`: a group's backlog, and the messages that hold it up.
/// A group that does not exist has the empty state.
package struct GroupState: Equatable, Sendable, InboxResponse {
    /// Why a message has not left the queue. The raw values are part of the wire format.
    package enum Trouble: UInt8, Sendable, WireValue {
        /// Connections have ended without acknowledging it.
        case returned = 0
        /// A member has acknowledged it with a failure code.
        case rejected = 1
        /// A connected member holds it for a long time.
        case unacknowledged = 2
    }

    /// One queued message, and its trouble.
    package struct Message: Equatable, Sendable, WireRecord {
        package private(set) var sequence: UInt64
        package private(set) var trouble: Trouble
        package private(set) var deliveries: Int
        /// For `unacknowledged`, the least time for which it has been its member's oldest message.
        package private(set) var seconds: Int

        package init(_ sequence: UInt64, _ trouble: Trouble, deliveries: Int, seconds: Int = 0) {
            self.sequence = sequence
            self.trouble = trouble
            self.deliveries = deliveries
            self.seconds = seconds
        }

        package static var blank: Self { Self(0, .returned, deliveries: 0) }

        package mutating func code(_ wire: inout Wire) {
            wire.field(&sequence)
            wire.field(&trouble)
            wire.number(&deliveries, .u32)
            wire.number(&seconds, .u32)
        }
    }

    /// Bounds the response. The others are listed once these have left the queue.
    static var failedMax: Int { 256 }

    package var incarnation: UInt64 = 0
    package var messages: UInt32 = 0
    package var bytes: UInt64 = 0
    /// The number of messages that have left the queue since it was created.
    package var consumed: UInt64 = 0
    /// The messages that bypass the queue in 1,000 seconds, at their recent rate.
    package var directRate: UInt64 = 0
    package var members: UInt32 = 0
    package var onlineMembers: UInt32 = 0
    package var leased: UInt32 = 0
    /// The message that holds the group up, if there is one.
    package var blocker: Message?
    /// The messages that must become dead letters, oldest first.
    package var failed: [Message] = []
    /// The client ID of the member that holds an `unacknowledged` blocker.
    package var hungMember: [UInt8] = []

    package init() {}

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&incarnation)
        wire.field(&messages)
        wire.field(&bytes)
        wire.field(&consumed)
        wire.field(&members)
        wire.field(&onlineMembers)
        wire.field(&leased)
        wire.lenientOptional(&blocker)
        wire.list(&failed, .u16)
        guard wire.continues(if: !hungMember.isEmpty || directRate > 0) else { return }
        wire.bytes16(&hungMember)
        if wire.continues(if: directRate > 0) { wire.field(&directRate) }
    }
}
