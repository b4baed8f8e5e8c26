import NodeSetup
import WebSocket

extension UpgradeOptions {
    /// The options of a listener of kind `ws` or `wss`.
    init(_ listener: ListenerConfiguration) {
        self.init(
            path: listener.path.isEmpty ? nil : listener.path, headerBytesMax: listener.headerBytes,
            requiresSubprotocol: listener.requiresSubprotocol, origins: listener.origins)
        // With the PROXY protocol, `trustedNetworks` lists the load balancers. The peer that they
        // name may be a client from the same network.
        trustedProxies =
            (listener.proxyProtocol ? [] : listener.trustedNetworks) + listener.trustedForwarders
    }
}
