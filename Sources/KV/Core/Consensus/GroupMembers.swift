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
extension GroupMembers {
    package static let formatVersion: UInt8 = 2

    package func encode(into writer: inout ByteWriter) {
        writer.append(Self.formatVersion)
        writer.append(bigEndian: UInt16(truncatingIfNeeded: nodes.count))
        for (replica, node) in nodes {
            writer.append(bigEndian: replica.rawValue)
            writer.append(bigEndian: node.rawValue)
        }
        writer.append(configuration.leavesAutomatically ? 1 : 0)
        let voters = configuration.voters
        for set in [
            voters.incoming, voters.outgoing, configuration.learners, configuration.learnersNext,
        ] {
            writer.append(bigEndian: UInt16(truncatingIfNeeded: set.count))
            for replica in set.ids { writer.append(bigEndian: replica.rawValue) }
        }
        writer.append(bigEndian: lastReplica.rawValue)
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        let version = try reader.readUInt8(bytes)
        guard version == 1 || version == Self.formatVersion else { throw ByteShortage() }
        var nodes: [(replica: ReplicaID, node: NodeID)] = []
        for _ in 0..<(try reader.readUInt16(bytes)) {
            let replica = ReplicaID(try reader.readUInt64(bytes))
            nodes.append((replica, NodeID(try reader.readUInt64(bytes))))
        }
        self.nodes = nodes
        let flags = try reader.readUInt8(bytes)
        let incoming = try Self.readSet(bytes, &reader)
        let outgoing = try Self.readSet(bytes, &reader)
        let learners = try Self.readSet(bytes, &reader)
        let learnersNext = try Self.readSet(bytes, &reader)
        configuration = GroupConfiguration(
            voters: JointQuorum(incoming: incoming, outgoing: outgoing), learners: learners,
            learnersNext: learnersNext, leavesAutomatically: flags & 1 != 0)
        // Format version 1 did not support removing replicas.
        let highest = nodes.map(\.replica).max() ?? .none
        lastReplica = version == 1 ? highest : ReplicaID(try reader.readUInt64(bytes))
        guard configuration.isConsistent, lastReplica >= highest else { throw ByteShortage() }
    }

    private static func readSet(
        _ bytes: RawSpan, _ reader: inout ByteReader
    ) throws(ByteShortage) -> ReplicaSet {
        var ids: [ReplicaID] = []
        for _ in 0..<(try reader.readUInt16(bytes)) {
            ids.append(ReplicaID(try reader.readUInt64(bytes)))
        }
        return ReplicaSet(ids)
    }
}
