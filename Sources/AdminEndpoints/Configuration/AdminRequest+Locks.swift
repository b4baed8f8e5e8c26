import Admin
import Base
import Policy

/// Keeps a tenant's keys from undoing the bans and rules that the cluster's administrator wrote.
extension AdminRequest {
    /// How often a change is checked and proposed before concurrent changes are reported.
    private static let lockAttemptsMax = 20

    /// Whether the bans and rules that this caller writes for a tenant are locked.
    var writesLocked: Bool { caller.tenant == nil }

    /// Applies a batch unless it changes a locked record. Returns nil if one of its conditions does
    /// not hold.
    func changeUnlocked(_ batch: [StoredChange]) async throws(Problem) -> AppliedChange? {
        for attempt in 1...Self.lockAttemptsMax {
            // This node's view may be old. Once it confirms an empty batch, it is current.
            let isCurrent = attempt > 1
            if isCurrent { _ = try await propose([]) }
            switch try storedConfiguration().checkLocks(batch) {
            case .allowed(let checked):
                if let applied = try await propose(checked) { return applied }
            case .conflict: if isCurrent { return nil }
            case .locked(let kind):
                guard isCurrent else { continue }
                try caller.requireCluster(
                    "changing a \(kind == .ban ? "ban" : "rule set") that the cluster's "
                        + "administrator wrote")
            }
        }
        throw .busy
    }
}
