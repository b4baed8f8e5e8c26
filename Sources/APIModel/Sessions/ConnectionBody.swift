import NodeAPI

/// The connection of a session.
package struct ConnectionBody: ResponseBody {
    package let peer, listener, protocolVersion: String
    package let webSocket: Bool
    package let keepAlive, receiveMaximum, loop: UInt16
    package let inFlight: UInt32
    package let connectedAt, node: UInt64

    package init(_ connection: AdminConnection, _ owner: AdminSession.Owner) {
        peer = connection.peer
        listener = connection.listener
        protocolVersion =
            switch connection.version {
            case .v31: "3.1"
            case .v311: "3.1.1"
            case .v5: "5.0"
            }
        webSocket = connection.isWebSocket
        keepAlive = connection.keepAlive
        receiveMaximum = connection.receiveMaximum
        loop = owner.address.worker.rawValue
        inFlight = connection.inFlight
        connectedAt = connection.connectedAt
        node = owner.address.node.rawValue
    }
}
