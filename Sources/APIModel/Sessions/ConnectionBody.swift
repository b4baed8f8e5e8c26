import NodeAPI

/// The connection of a session.
package struct ConnectionBody: ResponseBody {
    /// The certificate that the client has proved it owns.
    package struct Certificate: ResponseBody {
        package let sha256, serial, issuer: String
        package let expiresAt: UInt64
    }

    package let peer, listener, protocolVersion: String
    package let webSocket: Bool
    package let keepAlive, receiveMaximum, loop: UInt16
    package let inFlight: UInt32
    package let connectedAt, node: UInt64
    package let certificate: Certificate?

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
        certificate = connection.certificate.map {
            Certificate(
                sha256: $0.sha256, serial: $0.serial, issuer: $0.issuer, expiresAt: $0.expiresAt)
        }
    }
}
