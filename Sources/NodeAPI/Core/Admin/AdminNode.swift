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
}

extension AdminNode {
    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: node.rawValue)
        writer.append(text: name)
        writer.append(text: address)
        writer.append(bigEndian: epoch.rawValue)
        writer.append(state.rawValue)
        writer.append(role.code)
        writer.append(flag: isAnswering)
        writer.append(flag: isDrained)
        writer.append(flag: isReachable)
        writer.append(bigEndian: rangesLed)
        writer.append(bigEndian: rangesVoted)
        writer.append(bigEndian: rangesFollowed)
        writer.append(text: itself.version)
        writer.append(text: itself.clientAddress)
        writer.append(bigEndian: itself.clients)
        writer.append(flag: itself.isAlive)
        writer.append(flag: itself.isDiskFull)
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        node = NodeID(try reader.readUInt64(bytes))
        name = try reader.text(bytes)
        address = try reader.text(bytes)
        epoch = LivenessEpoch(try reader.readUInt64(bytes))
        state = try reader.code(bytes)
        role = try NodeRole(code: try reader.readUInt8(bytes))
        isAnswering = try reader.flag(bytes)
        isDrained = try reader.flag(bytes)
        isReachable = try reader.flag(bytes)
        rangesLed = try reader.readUInt32(bytes)
        rangesVoted = try reader.readUInt32(bytes)
        rangesFollowed = try reader.readUInt32(bytes)
        itself = PeerDirectory.Node(
            version: try reader.text(bytes), clientAddress: try reader.text(bytes))
        itself.clients = try reader.readUInt32(bytes)
        itself.isAlive = try reader.flag(bytes)
        itself.isDiskFull = try reader.flag(bytes)
    }
}
