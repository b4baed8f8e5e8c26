import Policy
import WebSocket

extension UpgradeOptions {
    /// The options of a listener of kind `ws` or `wss`.
    init(_ listener: ListenerConfiguration) {
        self.init(path: listener.path.isEmpty ? "/mqtt" : listener.path, origins: listener.origins)
    }
}
