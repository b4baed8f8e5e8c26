import Base
import KV

/// Creates, changes or deletes a partition. It has no effect unless its generation is newer.
package struct DefineStreamCommand: Equatable, Sendable {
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

    func encode(into writer: inout ByteWriter) {
        partition.encode(into: &writer)
        for field in [generation, ageMilliseconds, bytes] { writer.append(bigEndian: field) }
        writer.append(list16: filters) { $0.append(lengthPrefixed16: $1) }
    }

    init(_ fields: inout FieldReader) {
        partition = SessionName(&fields)
        generation = fields.u64()
        ageMilliseconds = min(fields.u64(), InboxLimits.durationMax)
        bytes = fields.u64()
        filters = fields.list16 { $0.bytes16() }
    }
}

/// Trims the messages before an offset. None of them was published after `wall`.
package struct PurgeStreamCommand: Equatable, Sendable {
    let partition: SessionName
    let offset: UInt64
    let wall: UInt64

    package init(_ partition: SessionName, before offset: UInt64, wall: UInt64) {
        self.partition = partition
        self.offset = offset
        self.wall = wall
    }

    func encode(into writer: inout ByteWriter) {
        partition.encode(into: &writer)
        for field in [offset, wall] { writer.append(bigEndian: field) }
    }

    init(_ fields: inout FieldReader) {
        self.init(
            SessionName(&fields),
            before: fields.u64(),
            wall: fields.u64())
    }
}

/// A persistent session's subscription to a stream. It has no route.
package struct StoredReplay: Equatable, Sendable {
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

    func encode(into writer: inout ByteWriter) {
        subscription.encode(into: &writer)
        cursor.encode(into: &writer)
    }

    init(_ fields: inout FieldReader) {
        self.init(
            StoredSubscription(&fields),
            StreamCursor(&fields))
    }
}

/// Changes a `StoredReplay`. Its result is a `FeedResult`.
package struct FeedCommand: Equatable, Sendable {
    /// What happens to the replay.
    package enum Action: Equatable, Sendable {
        /// Stores the replay. One with the same filter and stream keeps its cursor.
        case open
        /// Queues the messages of an encoded `InboxCommand.insert` and moves the cursor, or does
        /// neither if the cursor is not `from` or the queue is long. From
        /// `ClusterVersion.retention`, an `insert` without bytes needs no room.
        case advance(from: StreamCursor, insert: [UInt8])
        case close
    }

    let session: SessionName
    let ownerEpoch: OwnerEpoch
    let replay: StoredReplay
    let action: Action

    package init(
        _ session: SessionName, _ ownerEpoch: OwnerEpoch, _ replay: StoredReplay, _ action: Action
    ) {
        self.session = session
        self.ownerEpoch = ownerEpoch
        self.replay = replay
        self.action = action
    }

    func encode(into writer: inout ByteWriter) {
        session.encode(into: &writer)
        writer.append(bigEndian: ownerEpoch.rawValue)
        replay.encode(into: &writer)
        switch action {
        case .open: writer.append(0)
        case .close: writer.append(1)
        case .advance(let old, let insert):
            writer.append(2)
            old.encode(into: &writer)
            writer.append(bytes32: insert)
        }
    }

    init(_ fields: inout FieldReader) {
        session = SessionName(&fields)
        ownerEpoch = OwnerEpoch(fields.u64())
        replay = StoredReplay(&fields)
        let kind = fields.u8()
        action =
            switch kind {
            case 0: .open
            case 1: .close
            default:
                .advance(
                    from: StreamCursor(&fields),
                    insert: fields.bytes32())
            }
    }
}

/// The state of a replay after a `FeedCommand`.
package struct FeedResult: Equatable, Sendable {
    package let cursor: StreamCursor
    /// The sequence of the newest entry of the session's queue.
    package let lastSequence: UInt64

    package static func decode(_ bytes: [UInt8]) -> FeedResult? {
        InboxResult.decode(bytes) {
            FeedResult(
                cursor: StreamCursor(&$0),
                lastSequence: $0.u64())
        }
    }
}
