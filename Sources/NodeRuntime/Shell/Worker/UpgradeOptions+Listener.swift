import NodeSetup
import WebSocket

extension UpgradeOptions {
    /// The options of a listener of kind `ws` or `wss`.
    init(_ listener: ListenerConfiguration) {
        self.init(
            path: listener.path.isEmpty ? nil : listener.path, headerBytesMax: listener.headerBytes,
            origins: listener.origins)
        // With the PROXY protocol, the peer address is already the client's, and a client is not a
        // trusted proxy.
        trustedProxies = listener.proxyProtocol ? [] : listener.trustedNetworks
    }
}
