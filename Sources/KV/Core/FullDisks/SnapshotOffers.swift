import Base
import Raft

/// Paces the snapshots that a node offers to replicas on full disks, and serves them in rotation.
///
/// Owned by a `ConsensusMachine`. Invariant: at most one offer is being transferred.
struct SnapshotOffers {
    /// A replica on another node.
    typealias Target = (range: RangeID, replica: ReplicaID)

    /// The last target of the current round.
    private var last: Target?
    private var dueTick = 0

    /// Returns the replica whose offer is due, if any. Call it once per heartbeat.
    mutating func next(
        among targets: [Target], _ traffic: SnapshotTraffic, tick: Int, electionTicks: Int
    ) -> Target? {
        if let last, let open = traffic.sending.first(where: { ($0.range, $0.replica) == last }) {
            let timeouts = 1 + Int(open.offset / FullDiskLimits.offerBytesPerTimeout)
            dueTick = tick + timeouts * electionTicks
        }
        guard tick >= dueTick else { return nil }
        let remaining = targets.filter { target in last.map { $0 < target } ?? true }
        last = remaining.min { $0 < $1 }
        dueTick = tick + (last == nil ? FullDiskLimits.offerRoundTimeouts : 1) * electionTicks
        return last
    }
}
