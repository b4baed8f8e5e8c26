import Base

/// A node of the cluster, as known to the node that handled the request.
package struct AdminNode: Equatable, Sendable {
    /// The node's membership state.
    package enum State: UInt8, Sendable, CaseIterable {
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

    /// Whether this is a front node that is starting. One that has stopped is no longer listed.
    package var isJoining: Bool { role == .front && state == .down }
}
