import Base

/// A command of the `system` range that changes cluster membership or settings.
///
/// ```
///   version u8 = 1 | kind u8 | node u64 | address (admit) or is drained u8 (drain)
///   bootstrap:  ... kind u8 | voters u8 | count u16, node u64 and address each | copies u8
///   set zone:   ... kind u8 | node u64 | zone: length u16, text
///   set name:   ... kind u8 | node u64 | name: length u16, text
///   set voters: ... kind u8 | store u8 | voters u8
///   set paused: ... kind u8 | is paused u8
///   versions:   ... kind u8 | node u64 | epoch u64 | oldest u8 | newest u8
///   finalize:   ... kind u8 | cluster version u8 | proposing node u64
///   front node: ... kind u8 | `FrontRequest` | address
///   set role:   ... kind u8 | node u64 | epoch u64 | role u8
///   repaired:   ... kind u8 | generation u64
/// ```
package enum NodeRegistryCommand: Equatable, Sendable {
    /// Bootstraps the cluster with its initial members and the numbers of voters and replicas per
    /// range.
    case found(
        [(node: NodeID, address: ListenAddress)], votersMax: Int,
        copiesMax: Int = NodeRegistry.defaultCopies)
    /// Adds a new node, or updates the address of an existing one.
    case admit(NodeID, ListenAddress)
    /// Gives a starting front node an ID and an epoch. Needs `ClusterVersion.isolation`.
    case admitFront(FrontRequest, ListenAddress)
    /// Records the role of a node that stores data. With `front`, the node starts to leave. Each
    /// node proposes its own. Needs `ClusterVersion.isolation`.
    case setRole(NodeID, LivenessEpoch, NodeRole)
    /// Starts the graceful departure of a live node. Other nodes take over its replicas first.
    case leave(NodeID)
    /// Permanently removes a dead node.
    case remove(NodeID)
    /// Sent by a leaving node once no range needs its vote.
    case left(NodeID)
    /// Takes a node out of service, or puts it back.
    case drain(NodeID, isDrained: Bool)
    /// Records a node's zone. Each node proposes its own.
    case setZone(NodeID, String)
    /// Records a node's name. Each node proposes its own.
    case setName(NodeID, String)
    /// Changes the number of voters of each range of a store. `NodeRegistry.refusal(ofVoters:)`
    /// gives the reason for a refusal; the response is then `malformed` or `last`.
    case setVoters(StoreKind, Int)
    /// Suspends or resumes the balancer on all nodes.
    case setBalancerPaused(Bool)
    /// Records the cluster versions that a node works with. Each node proposes its own, once in
    /// each epoch.
    case setVersions(NodeID, LivenessEpoch, VersionRange)
    /// Raises the active cluster version, if every member besides the proposer works with it.
    case finalize(ClusterVersion, by: NodeID)
    /// Raises `NodeRegistry.repairedGeneration`. Needs `ClusterVersion.definitions`.
    case finishRepair(generation: UInt64)

    package static let formatVersion: UInt8 = 1
    /// The routing key. Any key would do, because the range is never split.
    package static let key: [UInt8] = [1]

    private enum Kind: UInt8 {
        case admitFront = 20, setRole, finishRepair
        case found = 1, admit, leave, remove, left, drain, setZone, setVoters, setBalancerPaused
        case setName, setVersions, finalize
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
        case .admitFront(let request, let address):
            writer.append(Kind.admitFront.rawValue)
            request.encode(into: &writer)
            writer.append(address: address)
        case .setRole(let node, let epoch, let role):
            writer.append(Kind.setRole.rawValue)
            writer.append(bigEndian: node.rawValue)
            writer.append(bigEndian: epoch.rawValue)
            writer.append(role.code)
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
        case .setZone(let node, let zone):
            writer.append(Kind.setZone.rawValue)
            writer.append(bigEndian: node.rawValue)
            writer.append(lengthPrefixed16: Array(zone.utf8))
        case .setName(let node, let name):
            writer.append(Kind.setName.rawValue)
            writer.append(bigEndian: node.rawValue)
            writer.append(lengthPrefixed16: Array(name.utf8))
        case .setVoters(let store, let count):
            writer.append(Kind.setVoters.rawValue)
            writer.append(store.rawValue)
            writer.append(UInt8(clamping: count))
        case .finishRepair(let generation):
            writer.append(Kind.finishRepair.rawValue)
            writer.append(bigEndian: generation)
        case .setBalancerPaused(let isPaused):
            writer.append(Kind.setBalancerPaused.rawValue)
            writer.append(isPaused ? 1 : 0)
        case .setVersions(let node, let epoch, let versions):
            writer.append(Kind.setVersions.rawValue)
            writer.append(bigEndian: node.rawValue)
            writer.append(bigEndian: epoch.rawValue)
            versions.encode(into: &writer)
        case .finalize(let version, let node):
            writer.append(Kind.finalize.rawValue)
            writer.append(version.rawValue)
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
        case .admitFront:
            let request = try FrontRequest(bytes, reader: &reader)
            guard let address = try reader.readAddress(bytes) else { throw ByteShortage() }
            self = .admitFront(request, address)
        case .setRole:
            let node = NodeID(try reader.readUInt64(bytes))
            let epoch = LivenessEpoch(try reader.readUInt64(bytes))
            self = .setRole(node, epoch, try NodeRole(code: try reader.readUInt8(bytes)))
        case .leave: self = .leave(NodeID(try reader.readUInt64(bytes)))
        case .remove: self = .remove(NodeID(try reader.readUInt64(bytes)))
        case .drain:
            let node = NodeID(try reader.readUInt64(bytes))
            self = .drain(node, isDrained: try reader.readUInt8(bytes) != 0)
        case .left: self = .left(NodeID(try reader.readUInt64(bytes)))
        case .setZone:
            let node = NodeID(try reader.readUInt64(bytes))
            self = .setZone(node, try reader.readName(bytes))
        case .setName:
            let node = NodeID(try reader.readUInt64(bytes))
            self = .setName(node, try reader.readName(bytes))
        case .setVoters:
            guard let store = StoreKind(rawValue: try reader.readUInt8(bytes)) else {
                throw ByteShortage()
            }
            self = .setVoters(store, Int(try reader.readUInt8(bytes)))
        case .finishRepair: self = .finishRepair(generation: try reader.readUInt64(bytes))
        case .setBalancerPaused: self = .setBalancerPaused(try reader.readUInt8(bytes) != 0)
        case .setVersions:
            let node = NodeID(try reader.readUInt64(bytes))
            let epoch = LivenessEpoch(try reader.readUInt64(bytes))
            self = .setVersions(node, epoch, try VersionRange(bytes, reader: &reader))
        case .finalize:
            let version = ClusterVersion(rawValue: try reader.readUInt8(bytes))
            self = .finalize(version, by: NodeID(try reader.readUInt64(bytes)))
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
    /// No other node would remain in service, or there are fewer nodes than requested voters.
    case last = 5
    /// The cluster has reached its maximum number of nodes.
    case full = 6
    case malformed = 7
    /// A member is down, or does not work with the cluster version.
    case outdated = 8
}
