import Base

/// One loop's view of the load of the whole cluster, and of the balancer's recent decisions.
///
/// Owned by a `Balancer`; every worker has one (`RangeHost.clusterLoad`). Under load it is about
/// one interval old. Bounded by `BalancerLimits.loopsMax` and `decisionsMax`.
///
/// Invariant: there is at most one report per loop, and all reports of a node are of one epoch.
package struct ClusterLoad: Sendable {
    /// The size and load of a range, as its leader has reported them.
    package struct Entry: Equatable, Sendable {
        /// The leader's node and home loop.
        package var home: WorkerAddress
        package var replica: LoopReport.Replica

        package var bytes: Int { replica.bytes }
        package var keys: Int { replica.keys }
        /// Operations per second.
        package var load: Int { replica.load }
    }

    private var reports: [WorkerAddress: (report: LoopReport, receivedAt: Instant)] = [:]
    private var epochs: [NodeID: LivenessEpoch] = [:]
    /// The latest decisions of all loops, in the order of their arrival.
    package private(set) var decisions: [BalancerDecision] = []

    package init() {}

    /// The reports, sorted by node and loop.
    package var loops: [LoopReport] {
        reports.values.map(\.report).sorted {
            ($0.loop.node, $0.loop.worker) < ($1.loop.node, $1.loop.worker)
        }
    }

    /// Every range whose leader has reported. Computed on each call, in time linear in the ranges.
    package var ranges: [RangeID: Entry] {
        var ranges: [RangeID: Entry] = [:]
        for report in loops {
            for replica in report.replicas where replica.isLeader {
                if let known = ranges[replica.range], known.replica.term > replica.term { continue }
                ranges[replica.range] = Entry(home: report.loop, replica: replica)
            }
        }
        return ranges
    }

    /// Stores a report, unless a later epoch of its node has reported. Returns whether the
    /// view has changed.
    @discardableResult
    package mutating func record(_ report: LoopReport, at now: Instant) -> Bool {
        let node = report.loop.node
        if let known = epochs[node], known != report.epoch {
            guard known < report.epoch else { return false }
            // The node may have restarted with fewer loops.
            reports = reports.filter { $0.key.node != node }
        }
        guard reports.count < BalancerLimits.loopsMax || reports[report.loop] != nil else {
            return false
        }
        epochs[node] = report.epoch
        let old = reports.updateValue((report, now), forKey: report.loop)
        return old?.report.differs(from: report) ?? true
    }

    package mutating func record(_ decision: BalancerDecision) {
        if decisions.count == BalancerLimits.decisionsMax { decisions.removeFirst() }
        decisions.append(decision)
    }

    /// Forgets the reports of fenced epochs, and those that are older than `life`.
    package mutating func prune(by nodeRegistry: NodeRegistry, life: Duration, at now: Instant) {
        reports = reports.filter { loop, known in
            let isFenced = nodeRegistry[loop.node].map { $0.ended >= known.report.epoch } ?? false
            return !isFenced && known.receivedAt + life > now
        }
        let nodes = Set(reports.keys.map(\.node))
        epochs = epochs.filter { nodes.contains($0.key) }
    }
}
