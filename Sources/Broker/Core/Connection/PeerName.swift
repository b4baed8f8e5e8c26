import Base
import Policy

/// Where a connection comes from.
package struct PeerName: Equatable, Sendable {
    /// Nil for a Unix socket.
    package var address: IPAddress?
    package var port: UInt16
    /// Name of the listener.
    package var listener: String
    package var tenant: TenantName?
    /// Told by a PROXY header or by X-Forwarded-For: the socket knows another one.
    package var isRelayed = false
    /// If set, why the client is not a local one even if its address is loopback.
    package var notLocalReason: String?
    /// What the client has proved to own in the TLS handshake.
    package var certificate: PeerCertificate?

    package init(address: IPAddress?, port: UInt16, listener: String, tenant: TenantName?) {
        self.address = address
        self.port = port
        self.listener = listener
        self.tenant = tenant
    }

    /// Address and port as events and logs give them; made when somebody reads them.
    package var text: String { Self.text(address, port) }

    static func text(_ address: IPAddress?, _ port: UInt16) -> String {
        guard let address else { return "unix" }
        return address.isV4 ? "\(address):\(port)" : "[\(address)]:\(port)"
    }
}
