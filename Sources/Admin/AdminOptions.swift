import Base
import EventLoops

/// The address and options of the HTTP listener.
package struct AdminOptions: Sendable {
    package var address: ListenAddress
    package var headTime = AdminLimits.headTime
    package var requestTime = AdminLimits.requestTime
    package var slotSilenceTime = AdminLimits.slotSilenceTime
    package var silenceTime = AdminLimits.silenceTime
    package var idleTime = AdminLimits.idleTime
    package var healthTime = AdminLimits.healthTime
    package var reservedConnections = AdminLimits.reservedConnections
    package var evictionSilence = AdminLimits.evictionSilence
    /// Every connection starts with a PROXY header.
    package var proxyProtocol = false
    /// Proxies whose PROXY header or `X-Forwarded-For` names the client.
    package var trustedNetworks: [IPNetwork] = []
    /// The current TLS context, or nil for plain HTTP.
    package var tls: TLSContextStore?
    /// Also serve BifroMQ's API (`admin.bifromqAPI`).
    package var servesBifroMQ = false
    /// Logs a request that has no valid key, or that idle connections are being closed. May be
    /// called on any thread.
    package var logRefusal: @Sendable (String) -> Void = { _ in }

    package init(address: ListenAddress) { self.address = address }

    func trusts(_ peer: IPAddress) -> Bool { trustedNetworks.contains { $0.contains(peer) } }
}
