import Base
import Raft

/// One part of a range's snapshot, from the leader's node to a node that needs it (`snapshotPart`).
///
/// ```
///  version u8 = 1 | store u8 | range number u64 | receiving replica u64 | transfer's number u64
///  last entry: index u64, term u64 | offset u64 | checksum u32 | flags u8: 1 last
///  bytes to the end
/// ```
package struct SnapshotPartMessage: Equatable, Sendable {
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

    package func encode(into writer: inout ByteWriter) {
        writer.append(Self.formatVersion)
        writer.append(rangeID: range)
        writer.append(bigEndian: replica.rawValue)
        writer.append(bigEndian: number)
        part.position.encode(into: &writer)
        writer.append(bigEndian: part.offset)
        writer.append(bigEndian: part.sum)
        writer.append(part.isLast ? 1 : 0)
        writer.append(part.bytes)
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        guard try reader.readUInt8(bytes) == Self.formatVersion else { throw ByteShortage() }
        range = try reader.readRangeID(bytes)
        replica = ReplicaID(try reader.readUInt64(bytes))
        number = try reader.readUInt64(bytes)
        let position = try LogPosition(bytes, reader: &reader)
        let offset = try reader.readUInt64(bytes)
        let sum = try reader.readUInt32(bytes)
        let flags = try reader.readUInt8(bytes)
        guard flags < 2, offset < 1 << 62, reader.remaining <= SnapshotLimits.partBytesMax else {
            throw ByteShortage()
        }
        let body = try reader.take(reader.remaining)
        part = SnapshotPart(
            position: position, offset: offset, sum: sum, isLast: flags & 1 != 0,
            bytes: bytes.array(body))
    }
}

/// The receiver's status reply to the sender of a snapshot (`snapshotStatus`).
///
/// ```
///  version u8 = 1 | store u8 | range number u64 | receiving replica u64 | transfer's number u64
///  kind u8 | offset u64
/// ```
package struct SnapshotStatus: Equatable, Sendable {
    package static let formatVersion: UInt8 = 1

    /// Numbers are part of the format.
    package enum Kind: UInt8, Sendable {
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

    package func encode(into writer: inout ByteWriter) {
        writer.append(Self.formatVersion)
        writer.append(rangeID: range)
        writer.append(bigEndian: replica.rawValue)
        writer.append(bigEndian: number)
        writer.append(kind.rawValue)
        writer.append(bigEndian: offset)
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        guard try reader.readUInt8(bytes) == Self.formatVersion else { throw ByteShortage() }
        range = try reader.readRangeID(bytes)
        replica = ReplicaID(try reader.readUInt64(bytes))
        number = try reader.readUInt64(bytes)
        guard let kind = Kind(rawValue: try reader.readUInt8(bytes)) else { throw ByteShortage() }
        self.kind = kind
        offset = try reader.readUInt64(bytes)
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
package struct ReplicaName: Equatable, Sendable {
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

    package func encode(into writer: inout ByteWriter) {
        writer.append(Self.formatVersion)
        writer.append(rangeID: range)
        writer.append(bigEndian: replica.rawValue)
        writer.append(bigEndian: lastIndex)
        history.encode(into: &writer)
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        guard try reader.readUInt8(bytes) == Self.formatVersion else { throw ByteShortage() }
        range = try reader.readRangeID(bytes)
        replica = ReplicaID(try reader.readUInt64(bytes))
        lastIndex = try reader.readUInt64(bytes)
        history = try TermHistory(bytes, reader: &reader)
    }
}

/// The desired replica set of a range (`reconfigureRequest`), sent by the leader's home worker. It
/// never leaves the node.
///
/// ```
///  store u8 | range number u64 | leader u64 (0: any) | voters, learners: count u16, node u64 each
/// ```
package struct ReconfigureRequest: Equatable, Sendable {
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

    package func encode(into writer: inout ByteWriter) {
        writer.append(rangeID: range)
        writer.append(bigEndian: leader?.rawValue ?? 0)
        for nodes in [voters, learners] {
            writer.append(bigEndian: UInt16(truncatingIfNeeded: nodes.count))
            for node in nodes { writer.append(bigEndian: node.rawValue) }
        }
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        range = try reader.readRangeID(bytes)
        let leader = try reader.readUInt64(bytes)
        self.leader = leader == 0 ? nil : NodeID(leader)
        (voters, learners) = ([], [])
        for _ in 0..<(try reader.readUInt16(bytes)) {
            voters.append(NodeID(try reader.readUInt64(bytes)))
        }
        for _ in 0..<(try reader.readUInt16(bytes)) {
            learners.append(NodeID(try reader.readUInt64(bytes)))
        }
    }
}
