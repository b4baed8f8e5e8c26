import Base
import Raft

/// One part of a range's snapshot, from the leader's node to a node that needs it (`snapshotPart`).
///
/// ```
///  version u8 = 1 | store u8 | range number u64 | receiving replica u64 | transfer's number u64
///  last entry: index u64, term u64 | offset u64 | checksum u32 | flags u8: 1 last
///  bytes to the end
/// ```
package struct SnapshotPartMessage: Equatable, Sendable, WireRecord {
    package static let formatVersion: UInt8 = 1

    package var range: RangeID
    package var replica: ReplicaID
    /// A random number, chosen by the sender, that identifies the transfer.
    package var number: UInt64
    package var part: SnapshotPart

    package init(range: RangeID, replica: ReplicaID, number: UInt64, part: SnapshotPart) {
        self.range = range
        self.replica = replica
        self.number = number
        self.part = part
    }

    package static var blank: Self {
        Self(
            range: .blank, replica: .none, number: 0,
            part: SnapshotPart(position: .zero, offset: 0, sum: 0, isLast: false, bytes: []))
    }

    package mutating func code(_ wire: inout Wire) {
        wire.version(Self.formatVersion)
        wire.field(&range)
        wire.field(&replica)
        wire.field(&number)
        wire.field(&part.position)
        wire.field(&part.offset)
        wire.field(&part.sum)
        wire.field(&part.isLast)
        wire.require(part.offset < 1 << 62 && wire.unread.count <= SnapshotLimits.partBytesMax)
        wire.rest(&part.bytes)
    }
}

/// The receiver's status reply to the sender of a snapshot (`snapshotStatus`).
///
/// ```
///  version u8 = 1 | store u8 | range number u64 | receiving replica u64 | transfer's number u64
///  kind u8 | offset u64
/// ```
package struct SnapshotStatus: Equatable, Sendable, WireRecord {
    package static let formatVersion: UInt8 = 1

    /// Numbers are part of the format.
    package enum Kind: UInt8, Sendable, WireValue {
        /// The receiver requests the part at `offset`.
        case wanted = 0
        /// All parts have arrived, and the snapshot is being installed.
        case complete = 1
        /// The replica now contains everything in the snapshot.
        case installed = 2
        /// The snapshot cannot be used.
        case refused = 3
    }

    package var range: RangeID
    package var replica: ReplicaID
    package var number: UInt64
    package var kind: Kind
    package var offset: UInt64

    package init(
        _ kind: Kind, range: RangeID, replica: ReplicaID, number: UInt64, offset: UInt64 = 0
    ) {
        self.range = range
        self.replica = replica
        self.number = number
        self.kind = kind
        self.offset = offset
    }

    package static var blank: Self { Self(.wanted, range: .blank, replica: .none, number: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.version(Self.formatVersion)
        wire.field(&range)
        wire.field(&replica)
        wire.field(&number)
        wire.field(&kind)
        wire.field(&offset)
    }
}

/// Identifies a replica in two messages. With `replicaQuery`, a replica that hears from no leader
/// asks other nodes whether it is still a member. `replicaGone`, sent in reply or unsolicited, says
/// that the replica has been removed and that its node must delete it.
///
/// ```
///   version u8 = 1 | store u8 | range number u64 | replica u64 | last index u64 | term history
/// ```
/// The history identifies the committed entries up to the last index. Both are empty in a query.
package struct ReplicaName: Equatable, Sendable, WireRecord {
    package static let formatVersion: UInt8 = 1

    package var range: RangeID
    package var replica: ReplicaID
    package var lastIndex: UInt64
    package var history: TermHistory

    package init(
        range: RangeID, replica: ReplicaID, lastIndex: UInt64 = 0,
        history: TermHistory = TermHistory()
    ) {
        self.range = range
        self.replica = replica
        self.lastIndex = lastIndex
        self.history = history
    }

    package static var blank: Self { Self(range: .blank, replica: .none) }

    package mutating func code(_ wire: inout Wire) {
        wire.version(Self.formatVersion)
        wire.field(&range)
        wire.field(&replica)
        wire.field(&lastIndex)
        wire.field(&history)
    }
}

/// The desired replica set of a range (`reconfigureRequest`), sent by the leader's home worker. It
/// never leaves the node.
///
/// ```
///  store u8 | range number u64 | leader u64 (0: any) | voters, learners: count u16, node u64 each
/// ```
package struct ReconfigureRequest: Equatable, Sendable, WireRecord {
    package var range: RangeID
    package var voters: [NodeID]
    package var learners: [NodeID]
    /// The preferred leader among the voters, or nil if any leader is acceptable.
    package var leader: NodeID?

    package init(range: RangeID, voters: [NodeID], learners: [NodeID], leader: NodeID? = nil) {
        self.range = range
        self.voters = voters
        self.learners = learners
        self.leader = leader
    }

    package static var blank: Self { Self(range: .blank, voters: [], learners: []) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&range)
        wire.field(&leader, none: NodeID(0))
        wire.list(&voters, .u16)
        wire.list(&learners, .u16)
    }
}
