import Base
import Cluster

/// The measurements of the cluster loop and the storage threads, which no worker can take itself.
/// `NodeStore` holds them, and they are renewed once a second.
package struct StoreMetrics: Sendable {
    package var consensus = ConsensusMetrics()
    package var replicationLag: [RangeID: UInt64] = [:]
    /// The links of the cluster loop, which carry the Raft messages.
    package var links: LinkCounters?
    package var rocks = RocksMetrics()
    /// See `CopyCheck`. A front node restarts because of them.
    package var outdatedPeers: Set<NodeID> = []
    package var hasConflict = false
    package var health = MachineHealth.Status()
}

/// Values of RocksDB's properties.
package struct RocksMetrics: Sendable {
    package var fileBytes: UInt64 = 0
    package var pendingCompactionBytes: UInt64 = 0
    package var runningCompactions: UInt64 = 0
    package var blockCacheBytes: UInt64 = 0
    package var backgroundErrors: UInt64 = 0
    /// See `StateRepair`.
    package var keepsDamagedFiles = false
}
