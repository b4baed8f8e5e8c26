import Base
import KV

/// Decides whether publishes must wait, because a recovery or a restore may have left a stored
/// subscription without its route, or a definition without its queues.
///
/// Owned by one worker. The gate closes when the terms of the ranges show a recovery, and opens
/// when the node registry says that it has been repaired.
struct RepairGate {
    /// Recoveries up to this generation came before `ClusterVersion.definitions`. They are repaired
    /// once the upgrade is finalized, while the node goes on serving.
    private var tolerated: UInt64 = 0

    /// The registry must be current. During log replay, its active version may be too low.
    mutating func review(_ map: RangeMap, _ registry: NodeRegistry) {
        guard let version = registry.activeVersion, !version.repairsAfterRecovery else { return }
        tolerated = map.recoveryGeneration
    }

    func isClosed(_ map: RangeMap, _ registry: NodeRegistry) -> Bool {
        registry.activeVersion?.repairsAfterRecovery != false
            && map.recoveryGeneration > max(registry.repairedGeneration, tolerated)
    }
}
