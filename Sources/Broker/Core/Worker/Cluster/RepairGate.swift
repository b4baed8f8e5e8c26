import Base
import KV

/// Decides whether publishes must wait, because a recovery or a restore may have left a stored
/// subscription without its route, or a definition without its queues.
///
/// The gate closes when the terms of the ranges show a recovery, and opens when the node registry
/// says that it has been repaired.
enum RepairGate {
    /// Whether the active cluster version can record a repair. Until then, the audit waits.
    static func canAudit(_ registry: NodeRegistry) -> Bool {
        registry.activeVersion?.repairsAfterRecovery == true
    }

    static func isClosed(_ map: RangeMap, _ registry: NodeRegistry) -> Bool {
        registry.activeVersion?.repairsAfterRecovery != false
            && map.recoveryGeneration > registry.repairedGeneration
    }
}
