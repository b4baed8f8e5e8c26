import Base
import Raft

/// The members of a range's Raft group: its replicas and the nodes that host them.
///
/// A node that lost its copy rejoins under a new replica ID. An ID therefore always refers to the
/// same node, while a node may have had several IDs. Part of a range's replicated state: only
/// committed configuration changes modify it.
package struct GroupMembers: Equatable, Sendable {
    /// The node of each replica, in the order of their ids.
    package private(set) var nodes: [(replica: ReplicaID, node: NodeID)] = []
    package var configuration: GroupConfiguration
    /// The highest replica ID ever assigned in this group. The next replica gets a higher one.
    package private(set) var lastReplica: ReplicaID

    /// Creates the initial membership. Replicas are numbered from 1, in the order of the nodes.
    package init(voters: [NodeID], learners: [NodeID] = []) {
        let ids = (0..<voters.count + learners.count).map { ReplicaID(UInt64($0) + 1) }
        nodes = Array(zip(ids, voters + learners)).map { ($0, $1) }
        lastReplica = ids.last ?? .none
        configuration = GroupConfiguration(
            voters: Array(ids[..<voters.count]), learners: Array(ids[voters.count...]))
    }

    /// Whether the group has a single replica, so that no other could lead or request an entry.
    package var isAlone: Bool { nodes.count == 1 }

    /// Whether a replica was ever removed.
    package var hasLostAny: Bool { lastReplica.rawValue > UInt64(nodes.count) }

    package func node(of replica: ReplicaID) -> NodeID? {
        nodes.first { $0.replica == replica }?.node
    }

    /// The current replica of a node: its newest one that is a member.
    package func replica(on node: NodeID) -> ReplicaID? {
        nodes.last { $0.node == node && configuration.members.contains($0.replica) }?.replica
    }

    package var voters: [NodeID] { configuration.voters.incoming.ids.compactMap(node(of:)) }
    package var learners: [NodeID] { configuration.learners.ids.compactMap(node(of:)) }

    /// Whether a node is a voter, including one that votes only until a joint configuration ends.
    package func needsVote(of node: NodeID) -> Bool {
        nodes.contains { $0.node == node && configuration.voters.contains($0.replica) }
    }

    /// Applies a committed change: the resulting configuration and the nodes of new replicas.
    package mutating func follow(
        _ changed: GroupConfiguration, newcomers: [(replica: ReplicaID, node: NodeID)]
    ) {
        configuration = changed
        lastReplica = max(lastReplica, newcomers.map(\.replica).max() ?? .none)
        for newcomer in newcomers where node(of: newcomer.replica) == nil {
            nodes.append(newcomer)
        }
        let members = changed.members.union(changed.learnersNext)
        nodes.removeAll { !members.contains($0.replica) }
        nodes.sort { $0.replica < $1.replica }
    }

    /// The nodes of the replicas that a change adds, as its proposer recorded them in the context.
    package static func newcomers(
        of change: ConfigurationChange
    ) -> [(replica: ReplicaID, node: NodeID)] {
        change.context.withRawSpan { bytes in
            var reader = ByteReader(bytes)
            var found: [(replica: ReplicaID, node: NodeID)] = []
            while let replica = try? reader.readUInt64(bytes),
                let node = try? reader.readUInt64(bytes)
            {
                found.append((ReplicaID(replica), NodeID(node)))
            }
            return found
        }
    }

    package static func == (left: GroupMembers, right: GroupMembers) -> Bool {
        left.configuration == right.configuration && left.lastReplica == right.lastReplica
            && left.nodes.elementsEqual(right.nodes) { $0 == $1 }
    }
}

/// Bytes:
/// ```
///  version u8 = 2 | count u16, (replica u64, node u64) each | flags u8: 1 leaves automatically
///  incoming voters, outgoing voters, learners, learners next: count u16, replica u64 each
///  highest replica id ever given u64 (not in version 1)
/// ```
extension GroupMembers: WireRecord {
    package static let formatVersion: UInt8 = 2

    package static var blank: Self { Self(voters: []) }

    package mutating func code(_ wire: inout Wire) {
        var version = Self.formatVersion
        wire.field(&version)
        wire.require(version == 1 || version == Self.formatVersion)
        wire.list(&nodes, .u16, blank: (.none, NodeID(0))) { wire, member in
            wire.field(&member.replica)
            wire.field(&member.node)
        }
        let flags = wire.flags()
        let leaves = wire.has(flags[1], if: configuration.leavesAutomatically)
        func listed(_ set: ReplicaSet) -> ReplicaSet {
            var ids = Array(set.ids)
            wire.list(&ids, .u16)
            return ReplicaSet(ids)
        }
        let voters = configuration.voters
        configuration = GroupConfiguration(
            voters: JointQuorum(
                incoming: listed(voters.incoming), outgoing: listed(voters.outgoing)),
            learners: listed(configuration.learners),
            learnersNext: listed(configuration.learnersNext),
            leavesAutomatically: leaves)
        // Format version 1 did not support removing replicas.
        let highest = nodes.map(\.replica).max() ?? .none
        if version == 1 { lastReplica = highest } else { wire.field(&lastReplica) }
        wire.require(configuration.isConsistent && lastReplica >= highest)
    }
}
