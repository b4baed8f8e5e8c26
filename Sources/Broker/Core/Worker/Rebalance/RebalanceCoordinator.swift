import Base
import KV
import NodeAPI

/// Advances a rebalance from the nodes' reports.
///
/// ```
///   measuring -> announcing -> moving -> settling -> measuring ... -> completed or incomplete
///       ^        \-- full nodes are not ready --/
///       +-- waiting <-- from any phase, when the members change or one of them fails
/// ```
/// A load balancer may spread the clients otherwise than planned, so there can be several rounds.
/// Another one follows only if most clients have arrived. Otherwise clients that do not return
/// would lower the mean round after round.
///
/// The load balancer may not know an empty node, and would have no node left if all others were
/// not ready. The first round is then a *trial*: one full node stays ready, and few clients move.
///
/// Owned by the first worker of the coordinating node. Has one entry per node.
struct RebalanceCoordinator {
    /// How a run ends.
    typealias Outcome = (phase: RebalanceRun.Phase, obstacle: String)

    private var members: [NodeID: LivenessEpoch] = [:]
    private var reports: [NodeID: (report: ShedReport, receivedAt: Instant)] = [:]
    /// When the phase began. A grant, arrivals, or an obstacle while waiting, starts it again.
    private var since: Instant
    /// The last tick without an obstacle, and the last such tick that had a plan.
    private var wellAt: Instant
    private var activeAt: Instant
    private var lastObstacle = ""
    /// Thousandths of a disconnect that the rate allows and that have not been granted.
    private var credit = 0
    /// The arrivals when they last prolonged the round.
    private var knownArrivals = 0
    private var isTrial = false
    /// Whether a trial has succeeded with the current members.
    private var hasPassedTrial = false
    /// The totals of the run before this round.
    private var earlier = (disconnected: 0, atRisk: 0)

    init(now: Instant) { (since, wellAt, activeAt) = (now, now, now) }

    mutating func record(_ report: ShedReport, of node: NodeID, now: Instant) {
        if members[node] != nil { reports[node] = (report, now) }
    }

    /// Call once per tick. Returns the outcome if the run must end.
    mutating func advance(
        _ run: inout RebalanceRun, _ registry: NodeRegistry, now: Instant
    ) -> Outcome? {
        run.tick += 1
        follow(registry, &run, now)
        readReports(into: &run)
        let obstacle = obstacle(in: run, now)
        lastObstacle = obstacle ?? lastObstacle
        if now - activeAt > RebalanceLimits.waitMax { return (.incomplete, lastObstacle) }
        if let obstacle {
            let limit =
                leavesNoReadyNode(run, now) ? RebalanceLimits.outageMax : RebalanceLimits.pauseMax
            if now - wellAt >= limit { run.enter(.waiting) }
            // A busy node may miss a report or a lease now and then.
            let isLasting = now - wellAt >= RebalanceLimits.outageMax
            if run.phase == .waiting, isLasting { (since, run.obstacle) = (now, obstacle) }
            return nil
        }
        (wellAt, run.obstacle) = (now, "")
        if run.nodes.contains(where: \.isShedding) { activeAt = now }
        switch run.phase {
        case .waiting: if now - since >= RebalanceLimits.calmTime { beginRound(&run) }
        case .measuring:
            if reports.values.allSatisfy(\.report.isCounted) { return plan(&run, now) }
        case .announcing:
            if now - since >= .seconds(run.options.delaySeconds) {
                (run.phase, since) = (.moving, now)
            }
        case .moving, .settling:
            grant(&run, now)
            return reviewRound(&run, now)
        case .completed, .incomplete, .stopped: break
        }
        return nil
    }

    private subscript(node: RebalanceRun.Node) -> ShedReport {
        reports[node.id]?.report ?? ShedReport()
    }

    // MARK: Nodes

    private mutating func follow(
        _ registry: NodeRegistry, _ run: inout RebalanceRun, _ now: Instant
    ) {
        let current = registry.nodes.filter(\.value.acceptsClients).mapValues(\.epoch)
        guard current != members else { return }
        if !members.isEmpty { run.enter(.waiting) }
        (members, since, hasPassedTrial) = (current, now, false)
        reports = reports.filter { current[$0.key] != nil }
        lastObstacle = "nodes keep joining, restarting or failing"
        let known = run.nodes
        run.nodes = current.keys.sorted().map { id in
            known.first { $0.id == id } ?? .init(id: id, name: registry[id]?.name ?? "")
        }
    }

    private func readReports(into run: inout RebalanceRun) {
        for (index, node) in run.nodes.enumerated() {
            guard let report = reports[node.id]?.report else { continue }
            (run.nodes[index].clients, run.nodes[index].address) = (report.clients, report.address)
            guard node.clientsBefore == nil else { continue }
            run.nodes[index].clientsBefore = report.clients
            run.nodes[index].target = report.clients
        }
    }

    private func isSilent(_ node: RebalanceRun.Node, _ now: Instant) -> Bool {
        reports[node.id].map { now - $0.receivedAt > RebalanceLimits.reportAgeMax } ?? true
    }

    private func leavesNoReadyNode(_ run: RebalanceRun, _ now: Instant) -> Bool {
        run.nodes.contains(where: \.isShedding)
            && run.nodes.allSatisfy {
                $0.isShedding || isSilent($0, now) || !self[$0].isServing || self[$0].isOverloaded
            }
    }

    /// Why no client may be disconnected now.
    private func obstacle(in run: RebalanceRun, _ now: Instant) -> String? {
        guard run.nodes.count > 1 else { return "fewer than two nodes accept clients" }
        let silent = run.nodes.first { isSilent($0, now) }
        if let silent { return "\(silent.label) does not respond" }
        let mean = run.nodes.reduce(0) { $0 + $1.clients } / run.nodes.count
        let hasPlan = run.nodes.contains(where: \.isShedding)
        for node in run.nodes {
            if !self[node].isServing { return "\(node.label) is not ready" }
            let takesClients = hasPlan ? node.clientsAtPlan < node.target : node.clients < mean
            if takesClients, self[node].isOverloaded { return "\(node.label) is overloaded" }
        }
        return nil
    }

    // MARK: Rounds

    private mutating func beginRound(_ run: inout RebalanceRun) {
        run.enter(.measuring)
        run.round += 1
        reports = [:]
    }

    private mutating func plan(_ run: inout RebalanceRun, _ now: Instant) -> Outcome? {
        let (clients, percent) = (run.nodes.map(\.clients), run.options.tolerancePercent)
        if RebalancePlan.isBalanced(clients, percent: percent) { return (.completed, "") }
        guard run.plans < RebalanceLimits.plansMax else {
            return (.incomplete, "\(run.plans) rounds were not enough; run it again")
        }
        let bounds = run.nodes.map { node -> ClosedRange<Int> in
            let report = self[node]
            let movable = report.movable.dropLast(run.options.isLossless ? 1 : 0).reduce(0, +)
            let most = max(node.clients, report.isOverloaded ? 0 : report.capacity)
            return max(node.clients - movable, 0)...most
        }
        let targets = RebalancePlan.targets(clients: clients, bounds: bounds)
        let mean = clients.reduce(0, +) / clients.count
        if !RebalancePlan.isBalanced(targets, percent: percent),
            zip(clients, targets).allSatisfy({ abs($0 - $1) * 100 <= $1 * percent })
        {
            return (.incomplete, Self.describeLimit(of: run, bounds, mean: mean))
        }
        for (index, target) in targets.enumerated() {
            let count = clients[index]
            (run.nodes[index].clientsAtPlan, run.nodes[index].target) = (count, target)
            run.nodes[index].isShedding = count > target || count == target && count > mean
            run.remaining += max(count - target, 0)
        }
        isTrial = !hasPassedTrial && Self.beginTrial(&run)
        run.plans += 1
        knownArrivals = 0
        (run.phase, since, earlier) = (.announcing, now, (run.disconnected, run.atRisk))
        return nil
    }

    /// Keeps one full node ready if all other ready nodes are nearly empty. Returns whether it did.
    private static func beginTrial(_ run: inout RebalanceRun) -> Bool {
        let nodes = run.nodes
        let surplus = nodes.map { $0.clients - $0.target }
        let full = nodes.indices.filter { nodes[$0].isShedding }
        guard nodes.allSatisfy({ $0.isShedding || $0.clients * 10 < $0.target }),
            let kept = full.min(by: { surplus[$0] < surplus[$1] }),
            run.remaining - surplus[kept] >= RebalanceLimits.trialSizes.lowerBound
        else { return false }
        run.nodes[kept].isShedding = false
        run.remaining = min(run.remaining - surplus[kept], RebalanceLimits.trialSizes.upperBound)
        return true
    }

    private static func describeLimit(
        of run: RebalanceRun, _ bounds: [ClosedRange<Int>], mean: Int
    ) -> String {
        if let full = bounds.firstIndex(where: { $0.upperBound < mean }) {
            return "\(run.nodes[full].label) takes at most \(bounds[full].upperBound) clients; "
                + "raise limits.connections or its limit of open files"
        }
        let fixed = bounds.indices.max { bounds[$0].lowerBound < bounds[$1].lowerBound } ?? 0
        return "\(bounds[fixed].lowerBound) clients of \(run.nodes[fixed].label) cannot move "
            + "without losing messages or publishing a will; give them client IDs and persistent "
            + (run.options.isLossless ? "sessions, or add --no-lossless" : "sessions")
    }

    /// The growth of the nodes that do not shed. It includes clients that are new.
    private func arrivals(in run: RebalanceRun) -> Int {
        run.nodes.reduce(0) { $0 + ($1.isShedding ? 0 : max($1.clients - $1.clientsAtPlan, 0)) }
    }

    /// Gives the disconnects of one tick to the nodes that are furthest above their targets.
    private mutating func grant(_ run: inout RebalanceRun, _ now: Instant) {
        let rate = run.options.rate
        var left = run.nodes.map { node -> Int in
            // Clients that have left by themselves need not be replaced by others.
            let present = min(node.clientsAtPlan, node.clients + self[node].handled)
            return node.isShedding ? max(present - node.target - node.granted, 0) : 0
        }
        let unhandled = run.nodes.reduce(0) { $0 + $1.granted - self[$1].handled }
        let absent = run.disconnected - earlier.disconnected - arrivals(in: run)
        credit += rate * RebalanceLimits.tickMilliseconds
        var count = min(
            credit / 1_000, rate - unhandled, rate * RebalanceLimits.absentSeconds - absent)
        credit %= 1_000
        let granted = run.nodes.reduce(0) { $0 + $1.granted }
        let allowed = isTrial ? RebalanceLimits.trialSizes.upperBound - granted : .max
        run.remaining = min(left.reduce(0, +), allowed)
        count = min(count, allowed)
        while count > 0, let most = left.max(), most > 0, let index = left.firstIndex(of: most) {
            run.nodes[index].granted += 1
            left[index] -= 1
            run.remaining -= 1
            count -= 1
            since = now
        }
        run.disconnected = run.nodes.reduce(earlier.disconnected) {
            $0 + $1.granted - self[$1].skipped
        }
        run.atRisk = run.nodes.reduce(earlier.atRisk) { $0 + self[$1].atRisk }
        run.phase = run.remaining > 0 && now - since < .seconds(2) ? .moving : .settling
    }

    private mutating func reviewRound(_ run: inout RebalanceRun, _ now: Instant) -> Outcome? {
        let (sent, arrived) = (run.disconnected - earlier.disconnected, arrivals(in: run))
        // Slow clients get more time, but a trickle of new ones must not keep nodes unready.
        if arrived - knownArrivals > sent / 10, arrived < sent {
            (knownArrivals, since) = (arrived, now)
        }
        let isDone =
            run.remaining == 0 && arrived >= sent - sent / 100
            && run.nodes.allSatisfy { self[$0].handled >= $0.granted }
        guard isDone || now - since >= RebalanceLimits.returnTime else { return nil }
        let clients = run.nodes.map(\.clients)
        let emptier = run.nodes.filter { $0.clientsAtPlan < $0.target }
        if isTrial, sent > 0, let first = emptier.first {
            hasPassedTrial = emptier.contains { $0.clients > $0.clientsAtPlan }
            let text = "none of \(sent) disconnected clients arrived at \(first.label)"
            guard hasPassedTrial else { return (.incomplete, text + Self.remedy) }
        }
        if isTrial || arrived * 4 >= sent * 3
            || RebalancePlan.isBalanced(clients, percent: run.options.tolerancePercent)
        {
            beginRound(&run)
            return nil
        }
        let text = "only \(arrived) of \(sent) disconnected clients arrived at the emptier nodes"
        return (.incomplete, text + Self.remedy)
    }

    private static let remedy =
        "; clients must reconnect, through a load balancer that knows all nodes and checks /readyz "
        + "within the delay, or to the cluster.clientAddress that they are given"
}
