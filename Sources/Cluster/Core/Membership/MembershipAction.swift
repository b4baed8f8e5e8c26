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
            "\(address) belongs to another cluster (\(cluster)); it is not let in"
        case .incompatible(let versions, let address):
            "\(address) speaks versions \(versions.oldest) to \(versions.newest) of the gossip "
                + "protocol, and this node none of them; it is not let in"
        case .duplicateNode(let node, let first, let second):
            "\(first) and \(second) both say that they are node \(node.rawValue): a data directory "
                + "was copied. Give one of them an empty one"
        case .ownNodeTaken(let address, let isSuperseded):
            "\(address) has the id of this node: a data directory was copied. "
                + (isSuperseded
                    ? "It started later, so this node has left the cluster"
                    : "Give one of them an empty one")
        case .refused(let reason, let address):
            "\(address) does not let this node in: \(reason.text)"
        case .unsealed(let fault, let address): "\(address) is not let in: \(fault.text)"
        case .tableFull(let node):
            "node \(node.rawValue) is not taken: \(MembershipLimits.membersMax) members are known"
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
        case .forged: "its messages were changed on the way, or made up"
        case .noKeyHere: "it has a cluster key, and this node has none"
        }
    }
}

extension RefusalReason {
    fileprivate var text: String {
        switch self {
        case .otherCluster: "it belongs to another cluster"
        case .incompatible: "it speaks no common version of the gossip protocol"
        case .duplicateNode: "another process has the same node id"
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
