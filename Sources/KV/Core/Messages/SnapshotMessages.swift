import Base
import Raft

/// A piece of a range's snapshot, from the leader's node to one that lacks it (`snapshotPart`).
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
    /// Drawn by the sender: no other transfer has it.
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

/// What becomes of a snapshot, back to the node that sends it (`snapshotStatus`).
///
/// ```
///  version u8 = 1 | store u8 | range number u64 | receiving replica u64 | transfer's number u64
///  kind u8 | offset u64
/// ```
package struct SnapshotStatus: Equatable, Sendable {
    package static let formatVersion: UInt8 = 1

    /// Numbers are part of the format.
    package enum Kind: UInt8, Sendable {
        /// The piece at the offset is wanted next.
        case wanted = 0
        /// All of it is here and being put in its place.
        case complete = 1
        /// The replica has what the snapshot has.
        case installed = 2
        /// It cannot be used.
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

/// A replica that hears of no leader asks the others whether it is still a member
/// (`replicaQuery`). Back, or said unasked (`replicaGone`): that replica of the range is no
/// more, whoever has it is to let go of it.
///
/// ```
///  version u8 = 1 | store u8 | range number u64 | replica u64 | last index u64 | term history
/// ```
/// The history says what is committed up to the last index. Both are empty in questions.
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

/// Who is to replicate a range (`reconfigureRequest`), from the leader's home: never leaves the
/// node.
///
/// ```
///  store u8 | range number u64 | leader u64 (0: any) | voters, learners: count u16, node u64 each
/// ```
package struct ReconfigureRequest: Equatable, Sendable {
    package var range: RangeID
    package var voters: [NodeID]
    package var learners: [NodeID]
    /// The voter that is to lead, if it can; nil if whoever leads is welcome.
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
