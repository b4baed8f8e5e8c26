import Admin
import Base
import NodeSetup
import Policy

/// Keeps the `GeneratedKey` of the HTTP listeners up to date. The start, a reload and the cluster's
/// login requirement call it on different threads, and it blocks.
///
/// If a key cannot be written, as on a full disk, it is tried again until it can.
final class OwnKey: Sendable {
    private static let retryPause = Duration.seconds(1)

    private let directory: String
    private let hasListeners: Bool
    private let state: AdminState
    private let requirement: LoginRequirement
    /// Whether this node's configuration has logins. The lock also covers the file.
    private let hasLogins: Guarded<Bool>
    private let isRetrying = Guarded(false)
    private let log: ProcessLog

    /// The listeners open before the data directory, and must refuse requests from the start.
    init(
        _ configuration: Configuration, _ state: AdminState, _ requirement: LoginRequirement,
        _ log: ProcessLog
    ) {
        self.log = log
        directory = configuration.dataDirectory
        hasListeners = configuration.listeners.contains { $0.kind == .http }
        self.state = state
        self.requirement = requirement
        let isRequired = configuration.admin.protectsLogins
        hasLogins = Guarded(isRequired)
        state.generatedKey = GeneratedKey(in: directory, isRequired: isRequired, creating: false)
    }

    /// Reads the key again. If the node needs one, writes a missing key, and returns the result.
    func refresh(hasLogins fresh: Bool? = nil, beside fileKeys: APIKeyTable? = nil) -> GeneratedKey?
    {
        hasLogins.withLock { hasLogins in
            hasLogins = fresh ?? hasLogins
            let hasKeyFile = !(fileKeys ?? state.keyTable).isEmpty
            let isNeeded = (hasLogins || requirement.isInForce) && !hasKeyFile && hasListeners
            let key = GeneratedKey(in: directory, isRequired: hasLogins, creating: isNeeded)
            state.generatedKey = key
            if isNeeded, !FileBytes.exists(key.path) { startRetrying() }
            return isNeeded ? key : nil
        }
    }

    private func startRetrying() {
        isRetrying.withLock { isRunning in
            if !isRunning { isRunning = DetachedThread.start(name: "apus-key") { self.retry() } }
        }
    }

    /// A further failure starts the next thread.
    private func retry() {
        BlockingPool.pause(Self.retryPause)
        isRetrying.withLock { $0 = false }
        guard let key = refresh(), key.failure == nil else { return }
        log.write(.notice, "the API now accepts the generated key in \(key.path)")
    }
}
