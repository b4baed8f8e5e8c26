import Base
import Policy

/// The origin of a connection.
package struct PeerName: Equatable, Sendable {
    /// Nil for a Unix socket.
    package var address: IPAddress?
    package var port: UInt16
    /// Name of the listener.
    package var listener: String
    package var tenant: TenantName?
    /// The listener's option `userAsClientID`.
    package var takesUserAsClientID = false
    /// Whether the address came from a PROXY header or X-Forwarded-For, and so differs from the
    /// socket's peer address.
    package var isRelayed = false
    /// If set, the reason why the client does not count as local even if its address is loopback.
    package var notLocalReason: String?
    /// The certificate that the client proved it owns in the TLS handshake.
    package var certificate: PeerCertificate?

    package init(address: IPAddress?, port: UInt16, listener: String, tenant: TenantName?) {
        self.address = address
        self.port = port
        self.listener = listener
        self.tenant = tenant
    }

    /// The address and port as they appear in events and logs. Formatted on demand.
    package var text: String { Self.text(address, port) }

    static func text(_ address: IPAddress?, _ port: UInt16) -> String {
        guard let address else { return "unix" }
        return address.isV4 ? "\(address):\(port)" : "[\(address)]:\(port)"
    }
}
