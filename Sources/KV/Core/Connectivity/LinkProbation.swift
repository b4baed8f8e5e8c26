import Base

/// Keeps a link that fails again and again marked as broken until it has worked for a while.
///
/// With heavy packet loss, TCP stalls for a second or two at a time. No single stall excludes a
/// node, but together they stop its clients. A stall counts only if the peer was heard through a
/// detour meanwhile, because otherwise the peer may be at fault. A long break ends the series.
///
/// Owned by `Connectivity`. One entry per peer at most. Invariant: an entry is removed once its
/// link has worked for `ConnectivityLimits.probationTime`.
package struct LinkProbation {
    private struct Series {
        var stalls = 0
        /// Set while the link is silent.
        var stalledAt: Duration?
        var lastSilentAt = Duration.zero
    }

    private var series: [NodeID: Series] = [:]

    package init() {}

    /// Returns the peers to report as heard. `heard` are those heard directly, and `relayed` those
    /// heard only through a detour.
    package mutating func review(heard: [NodeID], relayed: [NodeID], at time: Duration) -> [NodeID]
    {
        if series.isEmpty, relayed.isEmpty { return heard }
        for node in relayed {
            var one = series[node] ?? Series()
            if one.stalledAt == nil { (one.stalls, one.stalledAt) = (one.stalls + 1, time) }
            one.lastSilentAt = time
            series[node] = one
        }
        for node in heard {
            guard let start = series[node]?.stalledAt.take() else { continue }
            if time >= start + ConnectivityLimits.stallTimeMax, !isSuspect(node) {
                series[node] = nil
            }
        }
        series = series.filter { time < $0.value.lastSilentAt + ConnectivityLimits.probationTime }
        return heard.filter { !isSuspect($0) }
    }

    /// Ends the probation of the links that the cluster cannot do without.
    package mutating func release(where isNeeded: (NodeID) -> Bool) {
        for node in series.keys where isNeeded(node) { series[node] = nil }
    }

    private func isSuspect(_ node: NodeID) -> Bool {
        series[node].map { $0.stalls >= ConnectivityLimits.stallsMax } ?? false
    }
}
