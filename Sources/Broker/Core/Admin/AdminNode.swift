import Base

/// A node of the cluster as the one that was asked knows it.
package struct AdminNode: Equatable, Sendable {
    /// Whether it serves.
    package enum State: UInt8, Sendable, CaseIterable {
        case up = 0
        case down = 1
        /// Others take over what it has.
        case leaving = 2
    }

    package var node: NodeID
    /// Where it listens for other nodes; empty for a node alone.
    package var address: String
    /// Which start of the node this is.
    package var epoch: LivenessEpoch
    package var state: State
    /// It is the one that was asked.
    package var isAnswering: Bool
    /// An operator has taken it out of service.
    package var isDrained: Bool
    /// It lives, and answers. Without a majority `state` cannot change; this can.
    package var isReachable: Bool
    package var rangesLed: UInt32
    /// Ranges of which it has a replica with a vote, and without.
    package var rangesVoted: UInt32
    package var rangesFollowed: UInt32
    /// What the node says of itself; of one that says nothing, the default.
    package var itself: PeerDirectory.Node
}

extension AdminNode {
    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: node.rawValue)
        writer.append(text: address)
        writer.append(bigEndian: epoch.rawValue)
        writer.append(state.rawValue)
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
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        node = NodeID(try reader.readUInt64(bytes))
        address = try reader.text(bytes)
        epoch = LivenessEpoch(try reader.readUInt64(bytes))
        guard let state = State(rawValue: try reader.readUInt8(bytes)) else {
            throw ByteShortage()
        }
        self.state = state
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
    }
}
