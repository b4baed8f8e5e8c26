import Policy
import WebSocket

extension UpgradeOptions {
    /// The options of a listener of kind `ws` or `wss`.
    init(_ listener: ListenerConfiguration) {
        self.init(
            path: listener.path.isEmpty ? nil : listener.path, headerBytesMax: listener.headerBytes,
            origins: listener.origins)
        // A PROXY header has already given the client's address, and that client is no proxy.
        trustedProxies = listener.proxyProtocol ? [] : listener.trustedNetworks
    }
}
