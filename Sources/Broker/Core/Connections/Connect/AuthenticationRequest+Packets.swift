import MQTT
import Policy

extension AuthenticationRequest {
    /// An initializer would copy the whole request twice.
    mutating func describe(_ packet: ConnectPacket) {
        protocolVersion = packet.version.rawValue
        clientID = String(decoding: packet.clientID, as: UTF8.self)
        username = packet.username.map { String(decoding: $0, as: UTF8.self) }
        password = packet.password
        userProperties = packet.properties.userProperties.pairs.map {
            (String(decoding: $0.name, as: UTF8.self), String(decoding: $0.value, as: UTF8.self))
        }
        method = packet.properties.authenticationMethod.map { String(decoding: $0, as: UTF8.self) }
        data = packet.properties.authenticationData ?? []
    }

    init(from peer: PeerName?) {
        self.init()
        describe(peer)
    }

    mutating func describe(_ peer: PeerName?) {
        guard let peer else { return }
        address = peer.address
        listener = peer.listener
        listenerTenant = peer.tenant
        certificate = peer.certificate
        notLocalReason = peer.notLocalReason
    }
}
