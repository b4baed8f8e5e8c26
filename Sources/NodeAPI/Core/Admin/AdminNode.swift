import Base

/// A node of the cluster, as known to the node that handled the request.
package struct AdminNode: Equatable, Sendable, WireRecord {
    /// The node's membership state.
    package enum State: UInt8, Sendable, CaseIterable, WireValue {
        case up = 0
        case down = 1
        /// The node is handing its replicas over to other nodes.
        case leaving = 2
    }

    package var node: NodeID
    /// Empty until the node has registered its name.
    package var name: String
    /// The address at which the node listens for other nodes; empty for a standalone node.
    package var address: String
    /// The node epoch, which identifies the current start of the node.
    package var epoch: LivenessEpoch
    package var state: State
    /// Whether this is the node that handled the request.
    package var isAnswering: Bool
    /// Whether an operator has taken the node out of service.
    package var isDrained: Bool
    /// Whether the node is alive and responding. Unlike `state`, this can change without a quorum.
    package var isReachable: Bool
    package var rangesLed: UInt32
    /// The number of ranges in which the node is a voter. `rangesFollowed` counts those in which it
    /// is a learner.
    package var rangesVoted: UInt32
    package var rangesFollowed: UInt32
    /// The metadata that the node reports about itself, or the default if it has reported none.
    package var itself: PeerDirectory.Node
    package var role = NodeRole.full

    package init(
        node: NodeID, name: String, address: String, epoch: LivenessEpoch, state: State,
        isAnswering: Bool, isDrained: Bool, isReachable: Bool, rangesLed: UInt32,
        rangesVoted: UInt32, rangesFollowed: UInt32, itself: PeerDirectory.Node,
        role: NodeRole = NodeRole.full
    ) {
        self.node = node
        self.name = name
        self.address = address
        self.epoch = epoch
        self.state = state
        self.isAnswering = isAnswering
        self.isDrained = isDrained
        self.isReachable = isReachable
        self.rangesLed = rangesLed
        self.rangesVoted = rangesVoted
        self.rangesFollowed = rangesFollowed
        self.itself = itself
        self.role = role
    }

    /// Whether this is a front node that is starting. One that has stopped is no longer listed.
    package var isJoining: Bool { role == .front && state == .down }

    package static var blank: Self {
        Self(
            node: NodeID(0), name: "", address: "", epoch: LivenessEpoch(0), state: .up,
            isAnswering: false, isDrained: false, isReachable: false, rangesLed: 0, rangesVoted: 0,
            rangesFollowed: 0, itself: PeerDirectory.Node(version: "", clientAddress: ""))
    }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&node)
        wire.field(&name)
        wire.field(&address)
        wire.field(&epoch)
        wire.field(&state)
        wire.field(&role)
        wire.field(&isAnswering)
        wire.field(&isDrained)
        wire.field(&isReachable)
        wire.field(&rangesLed)
        wire.field(&rangesVoted)
        wire.field(&rangesFollowed)
        wire.field(&itself.version)
        wire.field(&itself.clientAddress)
        wire.field(&itself.clients)
        wire.field(&itself.isAlive)
        wire.field(&itself.isDiskFull)
    }
}
