import Base
import NodeAPI

/// Divides a node's grants among its workers, and sums their reports.
///
/// Owned by the node's first worker. Has one entry per worker, all of the same round. No worker
/// gets a grant of one rank while another has clients of a lower rank left.
struct ShedDivider {
    private var round = RebalanceRound()
    private var reports: [ShedReport?] = []
    /// By worker and `MoveRank`.
    private var granted: [[Int]] = []
    private var total = 0
    /// The workers that have not reported since the last sum. A stalled one silences its node.
    private var awaited: Set<Int> = []

    /// Returns the order for each worker.
    mutating func orders(for node: NodeID, in run: RebalanceRun, workers: Int) -> [ShedOrder] {
        if round != run.roundID {
            (round, total, awaited) = (run.roundID, 0, Set(0..<workers))
            reports = Array(repeating: nil, count: workers)
            granted = Array(repeating: MoveRank.zeros, count: workers)
        }
        guard let own = run.nodes.first(where: { $0.id == node }), own.isShedding else {
            return Array(repeating: ShedOrder(round: round), count: workers)
        }
        for rank in MoveRank.allCases.map(\.rawValue) {
            var left = granted.indices.map { (reports[$0]?.movable[rank] ?? 0) - granted[$0][rank] }
            while total < own.granted, let most = left.max(), most > 0,
                let worker = left.firstIndex(of: most)
            {
                left[worker] -= 1
                granted[worker][rank] += 1
                total += 1
            }
        }
        var targets = RedirectTargets()
        for one in run.nodes { targets.add(one.address, room: one.target - one.clientsAtPlan) }
        return granted.map { ShedOrder(round: round, granted: $0, targets: targets) }
    }

    /// Returns the node's report when every worker has sent a new one.
    mutating func record(_ report: ShedReport, of worker: Int) -> ShedReport? {
        guard report.round == round, reports.indices.contains(worker) else { return nil }
        reports[worker] = report
        awaited.remove(worker)
        guard awaited.isEmpty, var sum = reports[0] else { return nil }
        awaited = Set(reports.indices)
        for case let other? in reports.dropFirst() { sum.add(other) }
        return sum
    }
}
