/// What a starting front node sends to its seeds to be given a `FrontAdmission`.
///
/// ```
///   ticket u64 | is drained u8
/// ```
package struct FrontRequest: Equatable, Sendable {
    /// Drawn at each start like a new node ID. Requests with the same ticket get the same result.
    package var ticket: UInt64
    /// Whether the node was drained when it last ran.
    package var isDrained: Bool

    package init(ticket: UInt64, isDrained: Bool = false) {
        self.ticket = ticket
        self.isDrained = isDrained
    }

    package static let byteCount = 9

    package func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: ticket)
        writer.append(isDrained ? 1 : 0)
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        ticket = try reader.readUInt64(bytes)
        isDrained = try reader.readUInt8(bytes) != 0
        guard ticket != 0 else { throw ByteShortage() }
    }
}

/// The identity that the cluster has given to one process of a front node.
///
/// ```
///   node u64 | epoch u64
/// ```
package struct FrontAdmission: Equatable, Sendable {
    package var node: NodeID
    package var epoch: LivenessEpoch

    package init(node: NodeID, epoch: LivenessEpoch) {
        self.node = node
        self.epoch = epoch
    }

    package static let byteCount = 16

    package func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: node.rawValue)
        writer.append(bigEndian: epoch.rawValue)
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        node = NodeID(try reader.readUInt64(bytes))
        epoch = LivenessEpoch(try reader.readUInt64(bytes))
    }
}
