import Base

/// What the machine wants done, or told, in this order.
package enum MembershipAction: Equatable, Sendable {
    /// A datagram; lost ones are expected.
    case send([UInt8], to: MemberAddress)
    /// A state exchange over a stream: `openExchange` gives its first message.
    case exchange(with: MemberAddress)
    case tell(MembershipEvent)
}

/// What the owner learns.
package enum MembershipEvent: Equatable, Sendable {
    /// A member came, went, came back, or moved: its new state, and the one before if it was known.
    case member(Member, before: MemberState?)
    /// A member tells something else about itself.
    case metadata(Member)
    /// A member that had failed or left long ago is not remembered any more.
    case forgotten(NodeID)
    /// This node belonged to no cluster and now belongs to this one. For the owner to keep.
    case joined(ClusterID)
    /// The others know that this node leaves.
    case hasLeft
    case warning(MembershipWarning)
}

/// Something that an operator should see. The same warning comes once in a minute at most.
package enum MembershipWarning: Hashable, Sendable, CustomStringConvertible {
    case otherCluster(ClusterID, at: MemberAddress)
    case incompatible(ProtocolVersions, at: MemberAddress)
    /// Two processes have one node id.
    case duplicateNode(NodeID, MemberAddress, MemberAddress)
    /// Another process has this node's id. With `isSuperseded` it began later, and this one keeps
    /// silent from now on.
    case ownNodeTaken(by: MemberAddress, isSuperseded: Bool)
    /// The other side does not talk to this node.
    case refused(RefusalReason, by: MemberAddress)
    /// What comes from there is not sealed as this node wants it.
    case unsealed(CipherFault, at: MemberAddress)
    /// A member is not taken: `membersMax` are known.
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
                + "copied. Restart one of them with an empty data directory"
        case .ownNodeTaken(let address, let isSuperseded):
            "\(address) has this node's ID: a data directory was copied. "
                + (isSuperseded
                    ? "It started later, so this node has left the cluster"
                    : "Restart one of them with an empty data directory")
        case .refused(let reason, let address):
            "\(address) rejected this node: \(reason.text)"
        case .unsealed(let fault, let address): "rejected \(address): \(fault.text)"
        case .tableFull(let node):
            "rejected node \(node.rawValue): the limit of \(MembershipLimits.membersMax) members "
                + "is reached"
        }
    }
}

/// Why a message was not opened.
package enum CipherFault: Hashable, Sendable {
    case plain
    case unknownKey
    case forged
    /// It is sealed, and this node has no key.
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

/// What the machine has done since its start.
package struct MembershipCounters: Equatable, Sendable {
    package var datagramsIn: UInt64 = 0
    package var datagramsOut: UInt64 = 0
    package var bytesIn: UInt64 = 0
    package var bytesOut: UInt64 = 0
    /// Messages that made no sense.
    package var malformed: UInt64 = 0
    /// Messages from other clusters, incompatible nodes, and for other nodes.
    package var refused: UInt64 = 0
    package var probes: UInt64 = 0
    package var probesFailed: UInt64 = 0
    /// Times that this node had to say that it lives.
    package var refutations: UInt64 = 0
    /// Stamps too far ahead of this node's wall clock.
    package var stampsAhead: UInt64 = 0
    package var exchanges: UInt64 = 0
    /// Ticks that came so late that timers were extended.
    package var lateTicks: UInt64 = 0
}
