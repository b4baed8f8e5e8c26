import Base

/// The leader of a range, as its local replica last heard from consensus.
///
/// Owned by a `RangeReplica`. Invariant: `missingSince` is set only while `node` is nil.
struct KnownLeader {
    private(set) var node: NodeID?
    /// Nil until consensus has reported on a new replica.
    private var missingSince: Instant?

    mutating func record(_ leader: NodeID?, at now: Instant) {
        node = leader
        missingSince = leader == nil ? missingSince ?? now : nil
    }

    /// Whether the range has had no leader for longer than a transfer or a split takes.
    func isOverdue(at now: Instant) -> Bool {
        missingSince.map { now >= $0 + ConnectivityLimits.leaderGapMax } ?? false
    }
}
