import Base

/// Describes the replicas of a worker, for monitoring only.
extension RangeHost {
    /// Returns whether the local replica of each range leads it, and its last applied log index.
    package var replicaProgress: [RangeID: (isLeader: Bool, logIndex: UInt64)] {
        Dictionary(replicas.map { ($0.descriptor.id, ($0.isLeading, $0.logIndex)) }) { $1 }
    }
}
