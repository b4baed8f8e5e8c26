import Base
import Broker

/// Names for the connections of clients, and for the links between nodes.
extension Rig {
    /// Identifies a connection by worker index and key.
    package struct Link: Hashable, Sendable {
        package let worker: Int
        package let key: ConnectionKey
    }

    /// One direction of the link between two nodes, by node index from 0.
    package struct Direction: Hashable {
        var from: Int
        var to: Int

        package init(from: Int, to: Int) { (self.from, self.to) = (from, to) }

        package var reversed: Direction { Direction(from: to, to: from) }
    }

    static func address(of id: NodeID) -> ListenAddress {
        .ip(.v4Loopback, port: UInt16(truncatingIfNeeded: id.rawValue))
    }
}
