import Base

/// An output of `MembershipMachine`. Actions must be carried out in order.
package enum MembershipAction: Equatable, Sendable {
    /// Send a datagram. It may be lost.
    case send([UInt8], to: MemberAddress)
    /// Start a state exchange over a stream. `openExchange` returns its first message.
    case exchange(with: MemberAddress)
    case tell(MembershipEvent)
}

/// An event that is reported to the machine's owner.
package enum MembershipEvent: Equatable, Sendable {
    /// A member joined, left, came back or changed its address. Carries the new state, and the
    /// previous state if the member was known.
    case member(Member, before: MemberState?)
    /// A member's metadata changed.
    case metadata(Member)
    /// A member that failed or left long ago was removed from the table.
    case forgotten(NodeID)
    /// This node had no cluster ID and has adopted this one. The owner must persist it.
    case joined(ClusterID)
    /// This node has finished announcing that it is leaving.
    case hasLeft
    case warning(MembershipWarning)
}

/// A problem that an operator should see. The same warning is reported at most once per minute.
package enum MembershipWarning: Hashable, Sendable, CustomStringConvertible {
    case otherCluster(ClusterID, at: MemberAddress)
    case incompatible(ProtocolVersions, at: MemberAddress)
    /// Two processes have the same node ID.
    case duplicateNode(NodeID, MemberAddress, MemberAddress)
    /// Another process has this node's ID. If `isSuperseded` is true, the other process started
    /// later, and this one stops gossiping.
    case ownNodeTaken(by: MemberAddress, isSuperseded: Bool)
    /// The other node rejects this node.
    case refused(RefusalReason, by: MemberAddress)
    /// Messages from this address are not encrypted as this node requires.
    case unsealed(CipherFault, at: MemberAddress)
    /// A member was not added because the table already holds `membersMax` members.
    case tableFull(NodeID)

    package var description: String {
        switch self {
        case .otherCluster(let cluster, let address):
            "rejected \(address): it belongs to another cluster (\(cluster))"
        case .incompatible(let versions, let address):
            "rejected \(address): it supports gossip protocol versions \(versions.oldest) to "
                + "\(versions.newest), and this node supports none of them"
        case .duplicateNode(let node, let first, let second):
            "\(first) and \(second) both claim to be node \(node.rawValue): a data directory was "
                + "copied. Stop the copy, and give it a new data directory"
        case .ownNodeTaken(let address, let isSuperseded):
            "\(address) has this node's ID: a data directory was copied. "
                + (isSuperseded
                    ? "It started later, so this node has left the cluster"
                    : "Stop the copy, and give it a new data directory")
        case .refused(let reason, let address):
            "\(address) rejected this node: \(reason.text)"
        case .unsealed(let fault, let address): "rejected \(address): \(fault.text)"
        case .tableFull(let node):
            "rejected node \(node.rawValue): the limit of \(MembershipLimits.membersMax) members "
                + "is reached"
        }
    }
}

/// The reason why a gossip message could not be decrypted.
package enum CipherFault: Hashable, Sendable {
    case plain
    case unknownKey
    case forged
    /// The message is encrypted, but this node has no key.
    case noKeyHere

    fileprivate var text: String {
        switch self {
        case .plain: "it has no cluster key"
        case .unknownKey: "it has another cluster key"
        case .forged: "its messages are corrupt or forged"
        case .noKeyHere: "it has a cluster key, and this node has none"
        }
    }
}

extension RefusalReason {
    fileprivate var text: String {
        switch self {
        case .otherCluster: "it belongs to another cluster"
        case .incompatible: "the nodes have no gossip protocol version in common"
        case .duplicateNode: "another process has the same node ID"
        }
    }
}

/// The cumulative counters of `MembershipMachine`.
package struct MembershipCounters: Equatable, Sendable {
    package var datagramsIn: UInt64 = 0
    package var datagramsOut: UInt64 = 0
    package var bytesIn: UInt64 = 0
    package var bytesOut: UInt64 = 0
    /// Messages that could not be parsed.
    package var malformed: UInt64 = 0
    /// Messages from other clusters, from incompatible nodes, or addressed to other nodes.
    package var refused: UInt64 = 0
    package var probes: UInt64 = 0
    package var probesFailed: UInt64 = 0
    /// The number of times that this node refuted an update about itself.
    package var refutations: UInt64 = 0
    /// Stamps that were too far ahead of this node's wall clock.
    package var stampsAhead: UInt64 = 0
    package var exchanges: UInt64 = 0
    /// Ticks that were so late that timers were extended.
    package var lateTicks: UInt64 = 0
}
