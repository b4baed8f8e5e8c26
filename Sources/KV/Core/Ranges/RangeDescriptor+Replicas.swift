import Base

extension RangeDescriptor: WireRecord {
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
