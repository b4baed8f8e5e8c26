import Base

/// A node's gossip address. Datagrams and streams use the same port.
package struct MemberAddress: Hashable, Sendable, CustomStringConvertible {
    package var ip: IPAddress
    package var port: UInt16

    package init(_ ip: IPAddress, port: UInt16) {
        self.ip = ip
        self.port = port
    }

    /// A placeholder that is not reachable.
    package static let unknown = MemberAddress(IPAddress(high: 0, low: 0), port: 0)

    /// True if the address identifies a host and a port. A wildcard address does not.
    package var isReachable: Bool {
        port != 0 && !(ip.high == 0 && ip.low == 0) && ip != IPAddress(v4: 0)
    }

    package var description: String { ip.isV4 ? "\(ip):\(port)" : "[\(ip)]:\(port)" }
}

/// The state of a member. Of two updates with the same incarnation, the one with the higher state
/// wins.
package enum MemberState: UInt8, Comparable, Sendable {
    case alive = 1
    /// The member failed a probe, but can still refute the suspicion.
    case suspect = 2
    /// The member failed a probe and did not refute in time. It is still probed occasionally; see
    /// `healTime`.
    case dead = 3
    /// The member announced that it is leaving.
    case left = 4

    /// True if a node in this state currently counts as a member.
    package var isPresent: Bool { self == .alive || self == .suspect }

    package static func < (left: MemberState, right: MemberState) -> Bool {
        left.rawValue < right.rawValue
    }
}

/// The range of gossip formats that a node can read.
package struct ProtocolVersions: Hashable, Sendable {
    package var oldest: UInt8
    package var newest: UInt8

    package init(oldest: UInt8, newest: UInt8) {
        self.oldest = oldest
        self.newest = newest
    }

    /// The formats of this release.
    package static let current = ProtocolVersions(oldest: 1, newest: 1)

    /// Returns the newest format that both sides can read. If there is none, returns nil, and the
    /// nodes cannot be in one cluster.
    package func common(with other: ProtocolVersions) -> UInt8? {
        let version = min(newest, other.newest)
        return version >= max(oldest, other.oldest) ? version : nil
    }
}

/// An update to a member's state. Updates are ordered by (epoch, incarnation, state). The highest
/// wins on every node, regardless of arrival order.
package struct MemberUpdate: Equatable, Sendable {
    package var node: NodeID
    /// The node epoch, which increases with every start of the node.
    package var epoch: LivenessEpoch
    /// Incremented only by the member itself, to refute an update about it.
    package var incarnation: UInt32 = 0
    package var state = MemberState.alive
    package var address: MemberAddress
    package var versions = ProtocolVersions.current
    /// The node that suspects the member. Zero in other states.
    package var accuser = NodeID(0)

    package init(node: NodeID, epoch: LivenessEpoch, address: MemberAddress) {
        self.node = node
        self.epoch = epoch
        self.address = address
    }

    package func isLater(than other: MemberUpdate) -> Bool { rank > other.rank }

    package var rank: MemberRank {
        MemberRank(epoch: epoch, incarnation: incarnation, state: state)
    }
}

/// The sort key of the updates about one member.
package struct MemberRank: Comparable, Sendable {
    package var epoch: LivenessEpoch
    package var incarnation: UInt32
    package var state: MemberState

    package init(epoch: LivenessEpoch, incarnation: UInt32, state: MemberState) {
        self.epoch = epoch
        self.incarnation = incarnation
        self.state = state
    }

    package static func < (left: MemberRank, right: MemberRank) -> Bool {
        (left.epoch.rawValue, left.incarnation, left.state.rawValue)
            < (right.epoch.rawValue, right.incarnation, right.state.rawValue)
    }
}

/// A member as this module exposes it to its users.
package struct Member: Equatable, Sendable {
    package var node: NodeID
    package var epoch: LivenessEpoch
    package var state: MemberState
    package var address: MemberAddress
    package var versions: ProtocolVersions
    /// The member's metadata entries.
    package var metadata: [MetadataEntry]

    package func metadataEntry(_ name: String) -> [UInt8]? {
        metadata.first { $0.name == name }?.value
    }
}
