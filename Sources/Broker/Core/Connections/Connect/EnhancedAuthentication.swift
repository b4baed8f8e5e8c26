import MQTT
import Policy

/// The enhanced authentication of one connection (MQTT 5.0, 4.12). Part of `SessionColdState`.
struct EnhancedAuthentication {
    /// The method of the accepted CONNECT. A re-authentication must use it too.
    private(set) var method: [UInt8]?
    /// The authenticator's data for CONNACK.
    private(set) var connackData: [UInt8] = []
    /// Set from a challenge until the client is accepted.
    private(set) var exchange: (any AuthenticationExchange)?

    var isInUse: Bool { method != nil || exchange != nil }

    mutating func challenge(_ exchange: any AuthenticationExchange) { self.exchange = exchange }

    /// Ends the exchange. `connackData` is nil for a re-authentication.
    mutating func accept(connackData: [UInt8]?) {
        exchange = nil
        if let connackData { self.connackData = connackData }
    }

    mutating func keepMethod(of packet: ConnectPacket) {
        method = packet.properties.authenticationMethod
    }
}

extension SessionColdState {
    /// The method that the client named in CONNECT, before and after CONNACK.
    var authenticationMethod: [UInt8]? {
        authentication.method ?? handshake.packet?.properties.authenticationMethod
    }
}
