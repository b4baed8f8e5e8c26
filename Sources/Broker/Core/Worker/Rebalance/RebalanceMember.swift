import Base
import KV
import NodeAPI

/// A node's copy of the newest rebalance, and whether this node coordinates it.
///
/// Owned by the node's first worker. When the coordinator fails, every node takes over, and the
/// newest copy wins. A node reports only to the coordinator of its copy, and a coordinator needs
/// every node's report, so two never move clients at once.
struct RebalanceMember {
    private(set) var run: RebalanceRun?
    /// Set only while the run is in progress and names this process.
    private var coordinator: RebalanceCoordinator?
    /// When the run last advanced.
    private var heardAt = Instant.zero

    var isRunning: Bool { run?.isRunning == true }
    var isCoordinating: Bool { coordinator != nil }

    func isShedding(_ node: NodeID, now: Instant) -> Bool {
        now < heardAt + RebalanceLimits.lease
            && run?.nodes.contains { $0.id == node && $0.isShedding } == true
    }

    mutating func start(
        _ options: RebalanceOptions, by node: NodeID, _ epoch: LivenessEpoch, now: Instant,
        wallTime: WallTime
    ) {
        let time = max(wallTime.milliseconds, (run?.startedAt ?? 0) &+ 1)
        run = RebalanceRun(options, at: time, by: node, epoch)
        coordinator = RebalanceCoordinator(now: now)
    }

    /// Returns whether `other` was newer.
    mutating func merge(_ other: RebalanceRun, now: Instant) -> Bool {
        guard other.isNewer(than: run) else { return false }
        var newest = other
        if var own = run, own.isRunning, other.phase == .stopped {
            // The operator may have stopped a copy with older totals.
            own.end(.stopped, at: WallTime(milliseconds: other.endedAt))
            if own.isNewer(than: other) { newest = own }
        }
        (run, coordinator, heardAt) = (newest, nil, now)
        return true
    }

    mutating func record(_ report: ShedReport, of node: NodeID, now: Instant) {
        if report.round == run?.roundID { coordinator?.record(report, of: node, now: now) }
    }

    /// Call once per tick. Returns whether this node has advanced the run.
    mutating func advance(
        as node: NodeID, _ epoch: LivenessEpoch, _ registry: NodeRegistry, now: Instant,
        wallTime: WallTime
    ) -> Bool {
        guard var next = run, next.isRunning else { return false }
        if coordinator == nil {
            let isDead = registry[next.coordinator].map { $0.ended >= next.epoch } ?? false
            guard isDead || now - heardAt > RebalanceLimits.takeoverAfter else { return false }
            (next.coordinator, next.epoch) = (node, epoch)
            next.round += 1
            next.enter(.waiting)
            coordinator = RebalanceCoordinator(now: now)
        }
        if let outcome = coordinator?.advance(&next, registry, now: now) {
            next.end(outcome.phase, because: outcome.obstacle, at: wallTime)
            coordinator = nil
        }
        (run, heardAt) = (next, now)
        return true
    }
}
