import Base

/// Follows the links and replicas of the cluster over time, and derives the `ClusterView`.
///
/// ```
///   heartbeats -> LinkTable -> LinkGraph -> detours for consensus frames
///                                        -> ServingMajority -> ExclusionTable -> fences
///                                                           -> OutageWatch    -> clients
///   local voters -> CatchUpWatch -> readiness, tolerated failures, StopDelay
/// ```
/// Nothing here affects safety: a wrong view can only close clients, move leaders, or propose a
/// fence, which the log decides. Owned by a `ConsensusMachine`, and bounded by its peers.
final class Connectivity {
    /// What the Raft groups of this node show.
    struct Quorums {
        /// Whether most voters of `system` are reachable, and most voters of every local range.
        var hasSystem: Bool
        var hasAll: Bool
        var need: StopDelay.Need
        var isDiskHung: Bool
    }

    var links = LinkTable()
    var probation = LinkProbation()
    var catchUp = CatchUpWatch()
    private var exclusions = ExclusionTable()
    private var outage = OutageWatch()
    private var stopDelay = StopDelay()
    private var reunion = Reunion()
    /// Nil until the first review.
    private(set) var view: ClusterView?
    /// The time that the cluster loop had run at the last review. All other times are on this
    /// scale.
    private var time = Duration.zero
    private var unreachableSince: [NodeID: Duration] = [:]
    private var fencesFrom = Duration.zero
    private var disturbedUntil = Duration.zero
    /// When no link was broken, and when the stopping nodes and this node's report last changed.
    private var intactAt = Duration.zero
    private var stoppingChangedAt = Duration.zero
    private var reported = (number: UInt64(0), at: Duration.zero)

    /// Returns the next view, without `unfit`. Call it each heartbeat, after refreshing `links`.
    func review(_ quorums: Quorums, closeAfter: Duration, at time: Duration) -> ClusterView {
        self.time = time
        let serving = quorums.hasSystem ? links.majority : []
        reunion.review(hasQuorum: quorums.hasSystem, isWhole: links.isWhole, at: time)
        exclusions.review(
            running: links.running, serving: serving, at: time, fronts: links.fronts,
            mayExclude: !reunion.isOngoing, restarted: links.restarted
        ) {
            links.nodeRegistry[$0]?.isOver == false && !links.lagging.contains($0)
        }
        probation.release { serving.isEmpty || !links.graph.reachable.contains($0) }
        // If most nodes lack a range, their clients would find nothing better elsewhere.
        let canServe =
            serving.contains(links.own.node) && (quorums.hasAll || links.reachesMostMembers)
            && !(quorums.isDiskHung && links.othersAreCurrent)
        outage.review(canServe: canServe, isExcluded: isExcluded, at: time, closeAfter: closeAfter)
        recordTimes(quorums)
        var current = makeView(serving)
        current.isDiskHung = quorums.isDiskHung
        current.isReuniting = reunion.isOngoing
        current.isNeeded = stopDelay.review(
            quorums.need, isStopping: links.own.isStopping, at: time)
        return current
    }

    /// Sets `view`, and returns whether it has changed.
    func adopt(_ current: ClusterView) -> Bool {
        defer { view = current }
        return current != view
    }

    private func recordTimes(_ quorums: Quorums) {
        // After an outage the links open one by one, so every node gets a new grace period.
        if !quorums.hasSystem { fencesFrom = time + RangeLimits.silenceMax }
        if !quorums.hasSystem || !links.brokenLinks.isEmpty {
            disturbedUntil = time + ConnectivityLimits.recoveryTime
        }
        if links.brokenLinks.isEmpty { intactAt = time }
        if links.stopping != view?.stopping { stoppingChangedAt = time }
        if links.own.number != reported.number { reported = (links.own.number, time) }
        let earlier = unreachableSince
        unreachableSince = [:]
        guard links.graph.reachable.count <= links.peers.count else { return }
        for node in links.peers where !links.graph.reachable.contains(node) {
            unreachableSince[node] = earlier[node] ?? time
        }
    }

    private func makeView(_ serving: Set<NodeID>) -> ClusterView {
        var view = ClusterView()
        view.service = outage.service
        view.isCatchingUp = catchUp.isCatchingUp
        view.excluded = exclusions.excluded.sorted()
        if serving.count <= links.peers.count || !view.excluded.isEmpty {
            let all = Set(links.peers + [links.own.node])
            view.outside = all.subtracting(serving).union(view.excluded).sorted()
        }
        let overdue = time - ConnectivityLimits.refuseAfter
        view.unreachable = unreachableSince.filter { $0.value <= overdue }.keys.sorted()
        view.detoured = links.graph.detours.keys.sorted()
        view.lagging = links.lagging
        view.stopping = links.stopping
        if !links.stopping.isEmpty, time >= stoppingChangedAt + ConnectivityLimits.stopSettleTime {
            view.absentAfterStop = links.absentAfterStop
        }
        if time > intactAt + ConnectivityLimits.excludeAfter {
            view.brokenLinks = Array(links.brokenLinks.prefix(ConnectivityLimits.brokenLinksMax))
        }
        return view
    }

    func recordStall() { outage.recordStall() }

    /// Whether this node is excluded.
    var isExcluded: Bool { exclusions.excluded.contains(links.own.node) }

    /// Whether a link or the quorum is missing, or was a moment ago.
    var isDisturbed: Bool { time < disturbedUntil }

    /// Whether the leader of `system` should fence a node. Silence is no reason while a detour
    /// reaches the node, because the leader itself may be the one that has to go.
    func shouldFence(_ node: NodeID, isSilent: Bool) -> Bool {
        time >= fencesFrom && !reunion.isOngoing
            && (isSilent && !links.graph.reachable.contains(node)
                || exclusions.excluded.contains(node))
    }

    /// A peer gets one in this many heartbeats. Silence is measured from the last one, so fewer
    /// heartbeats never delay the detection of a failure.
    var heartbeatStride: Int {
        guard !isDisturbed, time >= reported.at + ConnectivityLimits.linkSilenceMax
        else { return 1 }
        return min(max(links.peers.count / 2, 1), ConnectivityLimits.heartbeatStrideMax)
    }
}
