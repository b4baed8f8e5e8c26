import Base

/// Tells every loop of this node the listen address that a peer announced in its handshake
/// (`nodeMoved`). The node registry may not have that address yet.
///
/// ```
///  node u64 | address: length u16, text
/// ```
/// It never leaves the node and has no version.
package struct MovedNode: Equatable, Sendable, WireRecord {
    package var node: NodeID
    package var address: ListenAddress

    package init(node: NodeID, address: ListenAddress) {
        self.node = node
        self.address = address
    }

    package static var blank: Self { Self(node: NodeID(0), address: .unix(path: "")) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&node)
        wire.field(&address)
    }
}
