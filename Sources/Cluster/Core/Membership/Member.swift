import Base

/// Where a node's gossip listens: datagrams and streams on one port.
package struct MemberAddress: Hashable, Sendable, CustomStringConvertible {
    package var ip: IPAddress
    package var port: UInt16

    package init(_ ip: IPAddress, port: UInt16) {
        self.ip = ip
        self.port = port
    }

    /// Leads nowhere.
    package static let unknown = MemberAddress(IPAddress(high: 0, low: 0), port: 0)

    /// Whether this leads to a machine: "any address" does not.
    package var isReachable: Bool {
        port != 0 && !(ip.high == 0 && ip.low == 0) && ip != IPAddress(v4: 0)
    }

    package var description: String { ip.isV4 ? "\(ip):\(port)" : "[\(ip)]:\(port)" }
}

/// How a member is. Of two statements about one incarnation the higher value is the later.
package enum MemberState: UInt8, Comparable, Sendable {
    case alive = 1
    /// Did not answer, and may still say that it lives.
    case suspect = 2
    /// Did not answer, and did not object in time. It is tried again: see `healTime`.
    case dead = 3
    /// Has said that it goes.
    case left = 4

    /// Whether it counts as a member now.
    package var isPresent: Bool { self == .alive || self == .suspect }

    package static func < (left: MemberState, right: MemberState) -> Bool {
        left.rawValue < right.rawValue
    }
}

/// The formats that a node reads, from the oldest to the newest.
package struct ProtocolVersions: Hashable, Sendable {
    package var oldest: UInt8
    package var newest: UInt8

    package init(oldest: UInt8, newest: UInt8) {
        self.oldest = oldest
        self.newest = newest
    }

    /// Those of this release.
    package static let current = ProtocolVersions(oldest: 1, newest: 1)

    /// The newest that both read, or nil if there is none: they cannot be in one cluster.
    package func common(with other: ProtocolVersions) -> UInt8? {
        let version = min(newest, other.newest)
        return version >= max(oldest, other.oldest) ? version : nil
    }
}

/// What is said about a member. Of two statements the later in the order (epoch, incarnation,
/// state) holds, on every node and in whatever order they arrive.
package struct MemberUpdate: Equatable, Sendable {
    package var node: NodeID
    /// Which life of the node: rises with every start.
    package var epoch: LivenessEpoch
    /// Raised by the member itself alone, to object to what is said about it.
    package var incarnation: UInt32 = 0
    package var state = MemberState.alive
    package var address: MemberAddress
    package var versions = ProtocolVersions.current
    /// Who suspects it; nobody in other states.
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

/// The order of statements about one member.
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

/// A member as others see it: what the module shows.
package struct Member: Equatable, Sendable {
    package var node: NodeID
    package var epoch: LivenessEpoch
    package var state: MemberState
    package var address: MemberAddress
    package var versions: ProtocolVersions
    /// What it tells about itself, by name.
    package var metadata: [MetadataEntry]

    package func metadataEntry(_ name: String) -> [UInt8]? {
        metadata.first { $0.name == name }?.value
    }
}
