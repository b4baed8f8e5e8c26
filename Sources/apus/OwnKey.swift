import Admin
import Base
import NodeSetup
import Policy

/// Keeps the `GeneratedKey` of the HTTP listeners up to date. The start, a reload and the cluster's
/// login requirement call it on different threads, and it blocks.
final class OwnKey: Sendable {
    private let directory: String
    private let hasListeners: Bool
    private let state: AdminState
    private let requirement: LoginRequirement
    /// Whether this node's configuration has logins. The lock also covers the file.
    private let hasLogins: Guarded<Bool>

    /// The listeners open before the data directory, and must refuse requests from the start.
    init(_ configuration: Configuration, _ state: AdminState, _ requirement: LoginRequirement) {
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
            return isNeeded ? key : nil
        }
    }
}
