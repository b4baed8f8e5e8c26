import Base

/// Tells every loop of this node the listen address that a peer announced in its handshake
/// (`nodeMoved`). The node registry may not have that address yet.
///
/// ```
///  node u64 | address: length u16, text
/// ```
/// It never leaves the node and has no version.
package struct MovedNode: Equatable, Sendable {
    package var node: NodeID
    package var address: ListenAddress

    package init(node: NodeID, address: ListenAddress) {
        self.node = node
        self.address = address
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: node.rawValue)
        writer.append(address: address)
    }

    package init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        node = NodeID(try reader.readUInt64(bytes))
        guard let address = try reader.readAddress(bytes) else { throw ByteShortage() }
        self.address = address
    }
}
