import Base

/// A query from a publisher's worker for how far a subscriber has consumed its queue.
package struct ProgressQuery: Equatable, Sendable, WireRecord {
    /// A subscriber that has not reached a target in time.
    package struct Timeout: Equatable, Sendable, WireRecord {
        /// The values from the earlier `QueueProgress` response.
        package var ownerEpoch: OwnerEpoch
        package var target: UInt64

        package init(ownerEpoch: OwnerEpoch, target: UInt64) {
            self.ownerEpoch = ownerEpoch
            self.target = target
        }

        package static var blank: Self { Self(ownerEpoch: .none, target: 0) }

        package mutating func code(_ wire: inout Wire) {
            wire.field(&ownerEpoch)
            wire.field(&target)
        }
    }

    package var session: SessionName
    /// See `InsertTerms.backlogBytesMax`.
    package var backlogBytesMax: UInt64
    package var tenantLevel: TenantStorageLevel
    /// If set, the leader disconnects that subscriber unless it has reached the target by now.
    package var timeout: Timeout?

    package init(
        session: SessionName, backlogBytesMax: UInt64 = .max,
        tenantLevel: TenantStorageLevel = .withinLimit, timeout: Timeout? = nil
    ) {
        self.session = session
        self.backlogBytesMax = backlogBytesMax
        self.tenantLevel = tenantLevel
        self.timeout = timeout
    }

    package static var blank: Self { Self(session: .blank) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&session)
        wire.field(&backlogBytesMax)
        var flags: UInt8 = (timeout == nil ? 0 : 1) | tenantLevel.rawValue << 1
        wire.field(&flags)
        tenantLevel = TenantStorageLevel(bits: flags >> 1)
        wire.field(&timeout, if: flags & 1 != 0)
    }
}

/// The response to a `ProgressQuery`.
package struct QueueProgress: Equatable, Sendable, WireRecord {
    /// Whether publishers have to wait for the queue.
    package enum State: UInt8, Sendable, WireValue {
        /// The queue is empty, does not exist, or has room and no connected subscriber.
        case open = 0
        /// The queue is nearly full, and a subscriber is connected.
        case congested = 1
        /// The queue is over its limit, and no subscriber is connected.
        case full = 2
        /// The queue has room, and a subscriber is connected.
        case draining = 3
    }

    package var state = State.open
    /// The owner epoch of the session's connection, or `.none` for a group.
    package var ownerEpoch = OwnerEpoch.none
    /// The number of messages that have left the queue since it was created.
    package var consumed: UInt64 = 0
    /// Messages that were stored before this response may be acknowledged once `consumed` reaches
    /// this value.
    package var target: UInt64 = 0
    /// Sequence of the oldest entry; `UInt64.max` if the queue is empty.
    package var oldestSequence = UInt64.max
    /// Sequence of the newest entry that was ever added to the queue.
    package var newestSequence: UInt64 = 0

    package init() {}

    package static func decode(_ bytes: [UInt8]) -> QueueProgress? {
        InboxResult.decode(bytes) { Self(&$0) }
    }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&state)
        wire.field(&ownerEpoch)
        wire.field(&consumed)
        wire.field(&target)
        wire.field(&oldestSequence)
        wire.field(&newestSequence)
    }
}
