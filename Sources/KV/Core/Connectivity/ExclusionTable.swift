import Base

/// Decides when a node outside the serving majority is excluded, and when it is readmitted.
///
/// Owned by `Connectivity`. One entry per node at most. Invariant: a node is excluded only after it
/// has been outside for `ConnectivityLimits.excludeAfter` without interruption.
package struct ExclusionTable {
    package private(set) var excluded: Set<NodeID> = []
    /// Since when each node has been outside but not excluded, or inside but still excluded.
    private var changedAt: [NodeID: Duration] = [:]
    private var lastReadmitted: (node: NodeID, at: Duration)?

    package init() {}

    /// `running` are the nodes that are known to run. `serving` is empty if there is no majority.
    /// `isBack` tells whether a readmitted node has restarted and caught up. `fronts` have no
    /// votes, and so need not take turns. The `restarted` nodes have taken theirs already.
    package mutating func review(
        running: Set<NodeID>, serving: Set<NodeID>, at time: Duration, fronts: [NodeID] = [],
        mayExclude: Bool = true, restarted: @autoclosure () -> Set<NodeID> = [],
        isBack: (NodeID) -> Bool = { _ in true }
    ) {
        if excluded.isEmpty, changedAt.isEmpty, running.count == serving.count { return }
        // A silent node is fenced for its silence, and need not wait when it returns.
        excluded.formIntersection(running)
        let earlier = changedAt
        changedAt = [:]
        guard !serving.isEmpty else { return }
        // The nodes learn of healed links at different times. If they chose different turns, each
        // would wait for a node that another one still excludes.
        let next = excluded.intersection(serving).subtracting(fronts).min()
        for node in running.sorted() where serving.contains(node) == excluded.contains(node) {
            let since = earlier[node] ?? time
            if mayExclude, !serving.contains(node), time >= since + ConnectivityLimits.excludeAfter
            {
                excluded.insert(node)
            } else if serving.contains(node), fronts.contains(node) {
                excluded.remove(node)
            } else if serving.contains(node), restarted().contains(node),
                time >= since + ConnectivityLimits.readmitAfter
            {
                excluded.remove(node)
                lastReadmitted = (node, time)
            } else if node == next,
                time >= max(since + ConnectivityLimits.readmitAfter, nextReadmission(isBack))
            {
                excluded.remove(node)
                lastReadmitted = (node, time)
            } else {
                changedAt[node] = since
            }
        }
    }

    private func nextReadmission(_ isBack: (NodeID) -> Bool) -> Duration {
        guard let last = lastReadmitted else { return .zero }
        let isAwaited = !excluded.contains(last.node) && !isBack(last.node)
        return last.at
            + (isAwaited
                ? ConnectivityLimits.readmitIntervalMax : ConnectivityLimits.readmitInterval)
    }
}
