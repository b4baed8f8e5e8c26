import Base

/// The balancer's decisions. At the end of an interval, a loop starts at most one change: a split,
/// or else a transfer of leadership, or else a move of a home. It starts none while another loop is
/// known to be waiting for a split or a transfer.
extension RangeHost {
    /// `published` lacks this loop's newest report, like the views of the other loops. Returns
    /// whether a transfer waits until they have that report.
    func decide(_ options: BalancerOptions, mayTransfer: Bool, published: ClusterLoad) -> Bool {
        guard options.isEnabled, !nodeRegistry.isBalancerPaused, isKnown, !balancer.isChanging,
            !isMovingHome, !replicas.isEmpty
        else { return false }
        let view = balancerView(of: balancer.cluster, options)
        guard !view.isChanging, !splitIfWanted(view, options) else { return false }
        if mayTransfer, let proposal = view.leaderTransfer, proposal.source == address {
            // Ranges that have moved together become movable together. Each loop would see only its
            // own as movable, and all of them would move again, for ever.
            let agreed = balancerView(of: published, options).leaderTransfer
            guard agreed?.source == address else { return true }
            let ticket = balancer.begin(decision(.transferLeader, proposal))
            requestTransfer(proposal.move.range, to: proposal.target.node, ticket: ticket)
        } else if let proposal = view.homeMove(on: address.node), proposal.source == address {
            beginHomeMove(proposal, options)
        }
        return false
    }

    private func balancerView(of load: ClusterLoad, _ options: BalancerOptions) -> BalancerView {
        BalancerView(
            load, nodeRegistry: nodeRegistry, unfit: Set(clusterView.unfit.keys),
            busyLoad: options.busyLoad)
    }

    /// Whether the balancer may change a range now. It never changes `system`, which has no load
    /// and whose leader detects the death of nodes.
    func mayChange(_ replica: RangeReplica) -> Bool {
        let range = replica.descriptor.id
        return range.store != .system && !replica.isFrozen && !isChanging(range)
            && !replica.balance.isBackingOff(at: now)
    }

    // MARK: Splits

    /// Asks the policy about each range led here, busiest first. Returns whether a split began.
    private func splitIfWanted(_ view: BalancerView, _ options: BalancerOptions) -> Bool {
        let led = replicas.filter { $0.isLeading && mayChange($0) }
            .map { (replica: $0, load: $0.balance.meter.load) }
        for (replica, _) in led.sorted(by: { $0.load > $1.load }) {
            guard let range = statistics(of: replica, view) else { continue }
            switch options.policy.decide(range) {
            case .keep: break
            case .postpone(let reason): postponeSplit(of: replica, reason, options)
            case .split where range.rangeCount >= options.rangesMax:
                let reason = "the store has reached cluster.balancer.rangesMax"
                postponeSplit(of: replica, reason, options)
            case .split(let key, let reason):
                var decision = decision(.split, replica.descriptor.id, reason)
                if let median = range.loadMedian, median.key == key {
                    decision.targetAmount = Int(Double(range.load) * median.smallerShare)
                    decision.sourceAmount = range.load - decision.targetAmount
                }
                requestSplit(
                    decision.range, near: key,
                    expectedBoundaryVersion: replica.descriptor.boundaryVersion,
                    ticket: balancer.begin(decision))
                return true
            }
        }
        return false
    }

    private func statistics(of replica: RangeReplica, _ view: BalancerView) -> RangeStatistics? {
        let (bounds, store) = (replica.descriptor.bounds, replica.descriptor.id.store)
        var range: RangeStatistics
        switch store {
        case .dist: range = RangeStatistics(store: .dist)
        case .inbox: range = RangeStatistics(store: .inbox)
        case .retain: range = RangeStatistics(store: .retain)
        case .system: return nil
        }
        let (size, meter) = (replica.machine.size, replica.balance.meter)
        range.rangeCount = map[store].count
        range.startKey = bounds.start
        range.endKey = bounds.end
        range.bytes = Int(clamping: size.bytes)
        range.largestKeyBytes = replica.machine.largestRecordBytes
        range.keys = Int(clamping: size.keys)
        range.load = meter.load
        range.sustainedLoad = meter.sustainedLoad
        range.age = replica.balance.age(at: now)
        range.loopUtilization = Double(balancer.utilization.thousandths) / 1_000
        range.clusterLoopUtilization = Double(balancer.options?.measureClusterLoop() ?? 0) / 1_000
        guard range.load > 0 else { return range }
        // Without a store or a second replica, both halves would stay on this loop.
        let canLeaveLoop = checkpointer.hasStore || !replica.members.isAlone
        range.hasSpareLoop = canLeaveLoop && view.hasSpareLoop(for: range.load)
        range.loadMedian = meter.median { key in
            replica.machine.splitKey(near: key).flatMap { bounds.canBeSplit(at: $0) ? $0 : nil }
        }
        return range
    }

    private func postponeSplit(
        of replica: RangeReplica, _ reason: String, _ options: BalancerOptions
    ) {
        guard replica.balance.recordPostponed(interval: options.interval, at: now) else { return }
        announce(decision(.postponeSplit, replica.descriptor.id, reason), outcome: "kept")
    }

    // MARK: Moves

    private func beginHomeMove(_ proposal: BalancerView.Proposal, _ options: BalancerOptions) {
        let decision = decision(.moveHome, proposal)
        // A move that succeeds creates a new replica. This one remains only if the move fails.
        replicaByID[decision.range]?.balance.backOff(interval: options.interval, at: now)
        let isStarted = moveHome(decision.range, to: proposal.target.worker)
        announce(decision, outcome: isStarted ? "started" : "another change is in progress")
    }

    private func decision(
        _ action: BalancerDecision.Action, _ proposal: BalancerView.Proposal
    ) -> BalancerDecision {
        let move = proposal.move
        var decision = decision(action, move.range, move.isByLoad ? "uneven load" : "uneven count")
        decision.target = proposal.target
        decision.sourceAmount = move.sourceAmount
        decision.targetAmount = move.targetAmount
        return decision
    }

    // MARK: Outcomes

    private func decision(
        _ action: BalancerDecision.Action, _ range: RangeID, _ reason: String
    ) -> BalancerDecision {
        var decision = BalancerDecision(
            time: wallTime, action: action, range: range, source: address, reason: reason)
        guard let replica = replicaByID[range] else { return decision }
        let size = replica.machine.size
        decision.load = replica.balance.meter.load
        decision.bytes = Int(clamping: size.bytes)
        decision.keys = Int(clamping: size.keys)
        return decision
    }

    func collectBalancerOutcomes(_ options: BalancerOptions) {
        guard balancer.isChanging else { return }
        for result in takeOutcomes(for: .balancer) {
            guard let decision = balancer.finish(result.ticket) else { continue }
            let failure = Self.failure(result.outcome)
            if failure == nil {
                replicaByID[result.range]?.balance.recordSuccess()
            } else {
                replicaByID[result.range]?.balance.backOff(interval: options.interval, at: now)
            }
            announce(decision, outcome: failure ?? "done")
        }
    }

    private static func failure(_ outcome: RangeChangeOutcome) -> String? {
        switch outcome {
        case .split, .transferred: nil
        case .notLeader: "the leader has changed"
        case .staleVersion: "the boundaries have changed"
        case .invalidKey: "the range cannot be split at that key"
        case .singleKey: "one key holds all the data"
        case .busy: "another change is in progress"
        case .tooManyRanges: "the store has too many ranges"
        case .notVoter: "the target is not a voter"
        case .nodeUnavailable: "the target is unavailable"
        case .unknown: "unknown"
        }
    }

    /// Sends a decision to this loop's worker, which reports it as an event, and to all balancers.
    private func announce(_ decision: BalancerDecision, outcome: String) {
        var update = LoadUpdate(decisions: [decision])
        update.decisions[0].outcome = outcome
        sendBuffer.send(.balancerDecision, to: address) { update.encode(into: &$0) }
        publish(update)
    }
}
