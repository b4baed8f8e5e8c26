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
package enum NodeRegistryCommand: Equatable, Sendable, WireMessage {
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

    private enum Kind: UInt8, WireValue {
        case admitFront = 20, setRole, finishRepair
        case found = 1, admit, leave, remove, left, drain, setZone, setVoters, setBalancerPaused
        case setName, setVersions, finalize
    }

    package static func == (left: NodeRegistryCommand, right: NodeRegistryCommand) -> Bool {
        left.encoded == right.encoded
    }

    package func write(to wire: inout Wire) {
        wire.version(Self.formatVersion)
        switch self {
        case .found(var nodes, var votersMax, var copiesMax):
            wire.put(Kind.found)
            Self.codeFounding(&nodes, &votersMax, &copiesMax, &wire)
        case .admit(let node, let address): wire.put(Kind.admit, node, address)
        case .admitFront(let request, let address): wire.put(Kind.admitFront, request, address)
        case .setRole(let node, let epoch, let role): wire.put(Kind.setRole, node, epoch, role)
        case .leave(let node): wire.put(Kind.leave, node)
        case .remove(let node): wire.put(Kind.remove, node)
        case .left(let node): wire.put(Kind.left, node)
        case .drain(let node, let isDrained): wire.put(Kind.drain, node, isDrained)
        case .setZone(let node, let zone): wire.put(Kind.setZone, node, zone)
        case .setName(let node, let name): wire.put(Kind.setName, node, name)
        case .setVoters(let store, let count):
            wire.put(Kind.setVoters, store, UInt8(clamping: count))
        case .setBalancerPaused(let isPaused): wire.put(Kind.setBalancerPaused, isPaused)
        case .setVersions(let node, let epoch, let versions):
            wire.put(Kind.setVersions, node, epoch, versions)
        case .finalize(let version, let node): wire.put(Kind.finalize, version, node)
        case .finishRepair(let generation): wire.put(Kind.finishRepair, generation)
        }
    }

    package static func read(from wire: inout Wire) -> Self {
        func name() -> String {
            var name = ""
            wire.name(&name)
            return name
        }
        wire.version(formatVersion)
        switch wire.read() as Kind {
        case .found:
            var (nodes, votersMax, copiesMax) = (Founders(), 0, NodeRegistry.defaultCopies)
            codeFounding(&nodes, &votersMax, &copiesMax, &wire)
            return .found(nodes, votersMax: votersMax, copiesMax: copiesMax)
        case .admit: return .admit(wire.read(), wire.read())
        case .admitFront: return .admitFront(wire.read(), wire.read())
        case .setRole: return .setRole(wire.read(), wire.read(), wire.read())
        case .leave: return .leave(wire.read())
        case .remove: return .remove(wire.read())
        case .left: return .left(wire.read())
        case .drain: return .drain(wire.read(), isDrained: wire.lenientFlag())
        case .setZone: return .setZone(wire.read(), name())
        case .setName: return .setName(wire.read(), name())
        case .setVoters: return .setVoters(wire.read(), Int(wire.read() as UInt8))
        case .setBalancerPaused: return .setBalancerPaused(wire.lenientFlag())
        case .setVersions: return .setVersions(wire.read(), wire.read(), wire.read())
        case .finalize: return .finalize(wire.read(), by: wire.read())
        case .finishRepair: return .finishRepair(generation: wire.read())
        }
    }

    private typealias Founders = [(node: NodeID, address: ListenAddress)]

    private static func codeFounding(
        _ nodes: inout Founders, _ votersMax: inout Int, _ copiesMax: inout Int, _ wire: inout Wire
    ) {
        wire.number(&votersMax, .u8)
        wire.list(
            &nodes, .u16, atMost: RangeLimits.replicasMax, blank: (NodeID(0), .unix(path: ""))
        ) {
            $0.field(&$1.node)
            $0.field(&$1.address)
        }
        // Earlier releases did not write the number of copies.
        if wire.continues() { wire.number(&copiesMax, .u8) }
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
