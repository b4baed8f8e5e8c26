import Base
import Raft

/// Commit latency and replication lag, for monitoring only.
extension ConsensusMachine {
    func measureCommits(of group: RangeGroup, now: Instant) {
        let last = group.node.lastEntry.index
        guard group.node.role == .leader else { return group.commitTimer.reset(last: last) }
        group.commitTimer.advance(
            last: last, applied: group.node.appliedIndex, now: now, into: &metrics.commitLatency)
    }

    /// For each range that this node leads, the entries that its slowest other replica lacks.
    package var replicationLag: [RangeID: UInt64] {
        var lags: [RangeID: UInt64] = [:]
        for group in groups.values where group.node.role == .leader {
            let last = group.node.lastEntry.index
            var slowest = last
            for member in group.node.table.members where member.id != group.node.id {
                slowest = min(slowest, member.match)
            }
            lags[group.range] = last - slowest
        }
        return lags
    }
}
