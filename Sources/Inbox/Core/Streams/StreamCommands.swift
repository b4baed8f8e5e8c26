import Base
import RangeAPI

/// Creates, changes or deletes a partition. It has no effect unless its generation is newer.
package struct DefineStreamCommand: Equatable, Sendable, WireRecord {
    package var partition: SessionName
    /// An even generation only adds filters, and the odd one after it removes the others. A topic
    /// that matches before and after a change therefore always has a route.
    package var generation: UInt64
    package var ageMilliseconds: UInt64 = 0
    package var bytes: UInt64 = 0
    package var filters: [[UInt8]] = []

    /// The largest generation deletes the partition.
    package init(_ partition: SessionName, generation: UInt64) {
        self.partition = partition
        self.generation = generation
    }

    var isDeletion: Bool { generation == .max }

    package static var blank: Self { Self(.blank, generation: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&partition)
        wire.field(&generation)
        wire.field(&ageMilliseconds)
        wire.clamp(&ageMilliseconds, to: 0...InboxLimits.durationMax)
        wire.field(&bytes)
        wire.list(&filters, .u16, blank: []) { $0.bytes16(&$1) }
    }
}

/// Trims the messages before an offset. None of them was published after `wall`.
package struct PurgeStreamCommand: Equatable, Sendable, WireRecord {
    private(set) var partition: SessionName
    private(set) var offset: UInt64
    private(set) var wall: UInt64

    package init(_ partition: SessionName, before offset: UInt64, wall: UInt64) {
        self.partition = partition
        self.offset = offset
        self.wall = wall
    }

    package static var blank: Self { Self(.blank, before: 0, wall: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&partition)
        wire.field(&offset)
        wire.field(&wall)
    }
}

/// A persistent session's subscription to a stream. It has no route.
package struct StoredReplay: Equatable, Sendable, WireRecord {
    package var subscription: StoredSubscription
    package var cursor: StreamCursor

    package init(_ subscription: StoredSubscription, _ cursor: StreamCursor) {
        self.subscription = subscription
        self.cursor = cursor
    }

    /// Decodes the response to `InboxQuery.replays`.
    package static func decodeList(_ bytes: [UInt8]) -> [StoredReplay]? {
        InboxResult.decode(bytes) { $0.list16 { StoredReplay(&$0) } }
    }

    package static var blank: Self { Self(StoredSubscription(filter: [], options: 0), .blank) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&subscription)
        wire.field(&cursor)
    }
}

/// Changes a `StoredReplay`. Its result is a `FeedResult`.
package struct FeedCommand: Equatable, Sendable, WireRecord {
    /// What happens to the replay.
    package enum Action: Equatable, Sendable, WireValue {
        /// Stores the replay. One with the same filter and stream keeps its cursor.
        case open
        /// Queues the messages of an encoded `InboxCommand.insert` and moves the cursor, or does
        /// neither if the cursor is not `from` or the queue is long. From
        /// `ClusterVersion.retention`, an `insert` without bytes needs no room.
        case advance(from: StreamCursor, insert: [UInt8])
        case close

        package func write(to wire: inout Wire) {
            switch self {
            case .open: wire.put(UInt8(0))
            case .close: wire.put(UInt8(1))
            case .advance(let old, let insert): wire.put(UInt8(2), old, Bytes32(insert))
            }
        }

        package static func read(from wire: inout Wire) -> Self {
            let kind: UInt8 = wire.read()
            if kind < 2 { return kind == 0 ? .open : .close }
            return .advance(from: wire.read(), insert: wire.bytes32())
        }
    }

    private(set) var session: SessionName
    private(set) var ownerEpoch: OwnerEpoch
    private(set) var replay: StoredReplay
    private(set) var action: Action

    package init(
        _ session: SessionName, _ ownerEpoch: OwnerEpoch, _ replay: StoredReplay, _ action: Action
    ) {
        self.session = session
        self.ownerEpoch = ownerEpoch
        self.replay = replay
        self.action = action
    }

    package static var blank: Self { Self(.blank, .none, .blank, .open) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&session)
        wire.field(&ownerEpoch)
        wire.field(&replay)
        wire.field(&action)
    }
}

/// The state of a replay after a `FeedCommand`.
package struct FeedResult: Equatable, Sendable, InboxResponse {
    package private(set) var cursor: StreamCursor
    /// The sequence of the newest entry of the session's queue.
    package private(set) var lastSequence: UInt64

    package static var blank: Self { Self(cursor: .blank, lastSequence: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&cursor)
        wire.field(&lastSequence)
    }
}
