import Base

/// Describes a range: its part of the key space, its replicas and its leader.
///
/// A range is split or merged only through its own log, which increments `boundaryVersion`. Of two
/// overlapping descriptors, the one with the higher boundary version is newer.
package struct RangeDescriptor: Equatable, Sendable {
    package var id: RangeID
    package var bounds: KeyBounds
    /// Increases with every split and merge, starting at 1. Both halves of a split get their
    /// parent's version plus one.
    package var boundaryVersion: UInt64
    /// Increases with every change of voters or learners, starting at 1.
    package var configurationVersion: UInt64
    /// Term of the leader named here.
    package var leaderTerm: UInt64
    /// Node and home worker of the leader; nil while there is none.
    package var leader: WorkerAddress?
    package var voters: [NodeID]
    package var learners: [NodeID]

    package init(
        id: RangeID, bounds: KeyBounds, boundaryVersion: UInt64 = 1,
        configurationVersion: UInt64 = 1, leaderTerm: UInt64 = 1, leader: WorkerAddress?,
        voters: [NodeID], learners: [NodeID] = []
    ) {
        self.id = id
        self.bounds = bounds
        self.boundaryVersion = boundaryVersion
        self.configurationVersion = configurationVersion
        self.leaderTerm = leaderTerm
        self.leader = leader
        self.voters = voters
        self.learners = learners
    }

    package func hasReplica(on node: NodeID) -> Bool {
        voters.contains(node) || learners.contains(node)
    }

    /// Whether this descriptor is more recent than `other`, which describes the same range.
    package func isNewer(than other: RangeDescriptor) -> Bool { recency > other.recency }

    /// Orders the descriptors of one range.
    package typealias Recency = (
        boundary: UInt64, configuration: UInt64, term: UInt64, hasLeader: Int
    )

    @inline(__always)
    package var recency: Recency {
        (boundaryVersion, configurationVersion, leaderTerm, leader == nil ? 0 : 1)
    }
}

extension RangeDescriptor: WireRecord {
    package static let formatVersion: UInt8 = 1

    package static var blank: Self { Self(id: .blank, bounds: .all, leader: nil, voters: []) }

    /// Layout: Sources/FORMATS.md, range descriptor.
    package mutating func code(_ wire: inout Wire) {
        wire.version(Self.formatVersion)
        wire.field(&id)
        wire.field(&boundaryVersion)
        wire.field(&configurationVersion)
        wire.field(&leaderTerm)
        let flags = wire.flags()
        wire.keys(&bounds, hasEnd: wire.has(flags[1], if: bounds.end != nil))
        wire.field(&leader, flags[2])
        wire.nodes(&voters)
        wire.nodes(&learners)
    }

    /// Several descriptors: count u16, then each. At most `RangeLimits.descriptorsPerMessage`.
    package static func encode(_ list: [RangeDescriptor], into writer: inout ByteWriter) {
        writer.append(bigEndian: UInt16(truncatingIfNeeded: list.count))
        for descriptor in list { descriptor.encode(into: &writer) }
    }

    package static func decodeList(
        _ bytes: RawSpan, reader: inout ByteReader
    ) throws(ByteShortage) -> [RangeDescriptor] {
        let count = Int(try reader.readUInt16(bytes))
        guard count <= RangeLimits.descriptorsPerMessage else { throw ByteShortage() }
        var list: [RangeDescriptor] = []
        for _ in 0..<count { list.append(try RangeDescriptor(bytes, reader: &reader)) }
        return list
    }
}

extension RangeID {
    /// The only range of the system store. It holds cluster membership and node liveness.
    package static let system = RangeID(store: .system, number: 1)

    /// The range's name as shown to operators.
    package var name: String { "\(store) range \(number)" }
}

extension ByteWriter {
    /// Range id: store u8, number u64.
    package mutating func append(rangeID id: RangeID) {
        append(id.store.rawValue)
        append(bigEndian: id.number)
    }

    /// Worker address: node u64, worker u16.
    package mutating func append(address: WorkerAddress) {
        append(bigEndian: address.node.rawValue)
        append(bigEndian: address.worker.rawValue)
    }
}

extension ByteReader {
    package mutating func readRangeID(_ bytes: RawSpan) throws(ByteShortage) -> RangeID {
        guard let store = StoreKind(rawValue: try readUInt8(bytes)) else { throw ByteShortage() }
        return RangeID(store: store, number: try readUInt64(bytes))
    }

    package mutating func readWorkerAddress(_ bytes: RawSpan) throws(ByteShortage) -> WorkerAddress
    {
        let node = NodeID(try readUInt64(bytes))
        return WorkerAddress(node: node, worker: WorkerIndex(try readUInt16(bytes)))
    }
}
