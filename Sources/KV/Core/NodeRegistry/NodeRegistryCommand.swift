import Base

/// A command of the `system` range that changes cluster membership.
///
/// ```
///   version u8 = 1 | kind u8 | node u64 | address (admit) or is drained u8 (drain)
///   bootstrap:  ... kind u8 | voters u8 | count u16, node u64 and address each | copies u8
/// ```
package enum NodeRegistryCommand: Equatable, Sendable {
    /// Bootstraps the cluster with its initial members and the numbers of voters and replicas per
    /// range.
    case found(
        [(node: NodeID, address: ListenAddress)], votersMax: Int,
        copiesMax: Int = NodeRegistry.defaultCopies)
    /// Adds a new node, or updates the address of an existing one.
    case admit(NodeID, ListenAddress)
    /// Starts the graceful departure of a live node. Other nodes take over its replicas first.
    case leave(NodeID)
    /// Permanently removes a dead node.
    case remove(NodeID)
    /// Sent by a leaving node once no range needs its vote.
    case left(NodeID)
    /// Takes a node out of service, or puts it back.
    case drain(NodeID, isDrained: Bool)

    package static let formatVersion: UInt8 = 1
    /// The routing key. Any key would do, because the range is never split.
    package static let key: [UInt8] = [1]

    private enum Kind: UInt8 {
        case found = 1, admit, leave, remove, left, drain
    }

    package static func == (left: NodeRegistryCommand, right: NodeRegistryCommand) -> Bool {
        left.encoded == right.encoded
    }

    package var encoded: [UInt8] {
        var writer = ByteWriter(capacity: 64)
        encode(into: &writer)
        return writer.array
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(Self.formatVersion)
        switch self {
        case .found(let nodes, let votersMax, let copiesMax):
            writer.append(Kind.found.rawValue)
            writer.append(UInt8(clamping: votersMax))
            writer.append(bigEndian: UInt16(truncatingIfNeeded: nodes.count))
            for (node, address) in nodes {
                writer.append(bigEndian: node.rawValue)
                writer.append(address: address)
            }
            writer.append(UInt8(clamping: copiesMax))
        case .admit(let node, let address):
            writer.append(Kind.admit.rawValue)
            writer.append(bigEndian: node.rawValue)
            writer.append(address: address)
        case .leave(let node):
            writer.append(Kind.leave.rawValue)
            writer.append(bigEndian: node.rawValue)
        case .remove(let node):
            writer.append(Kind.remove.rawValue)
            writer.append(bigEndian: node.rawValue)
        case .drain(let node, let isDrained):
            writer.append(Kind.drain.rawValue)
            writer.append(bigEndian: node.rawValue)
            writer.append(isDrained ? 1 : 0)
        case .left(let node):
            writer.append(Kind.left.rawValue)
            writer.append(bigEndian: node.rawValue)
        }
    }

    package init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        guard try reader.readUInt8(bytes) == Self.formatVersion,
            let kind = Kind(rawValue: try reader.readUInt8(bytes))
        else { throw ByteShortage() }
        switch kind {
        case .found:
            let votersMax = Int(try reader.readUInt8(bytes))
            let count = Int(try reader.readUInt16(bytes))
            guard count <= RangeLimits.replicasMax else { throw ByteShortage() }
            var nodes: [(node: NodeID, address: ListenAddress)] = []
            for _ in 0..<count { nodes.append(try Self.readNode(bytes, &reader)) }
            self = .found(nodes, votersMax: votersMax, copiesMax: reader.readCopies(bytes))
        case .admit:
            let (node, address) = try Self.readNode(bytes, &reader)
            self = .admit(node, address)
        case .leave: self = .leave(NodeID(try reader.readUInt64(bytes)))
        case .remove: self = .remove(NodeID(try reader.readUInt64(bytes)))
        case .drain:
            let node = NodeID(try reader.readUInt64(bytes))
            self = .drain(node, isDrained: try reader.readUInt8(bytes) != 0)
        case .left: self = .left(NodeID(try reader.readUInt64(bytes)))
        }
    }

    private static func readNode(
        _ bytes: RawSpan, _ reader: inout ByteReader
    ) throws(ByteShortage) -> (NodeID, ListenAddress) {
        let node = NodeID(try reader.readUInt64(bytes))
        guard let address = try reader.readAddress(bytes) else { throw ByteShortage() }
        return (node, address)
    }
}

/// The one-byte result of a `NodeRegistryCommand`.
package enum NodeRegistryResponse: UInt8, Sendable, CaseIterable {
    case done = 0
    /// The node is unknown or has already gone.
    case unknown = 1
    /// The node has left permanently. An empty node may replace it under a new ID.
    case gone = 2
    /// The node is alive. It can leave, but cannot be removed.
    case alive = 3
    /// The node is down. It can be removed, but cannot leave.
    case dead = 4
    /// No other node would remain in service.
    case last = 5
    /// The cluster has reached its maximum number of nodes.
    case full = 6
    case malformed = 7
}
