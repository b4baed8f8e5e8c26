import Base
import Raft

/// The recovery state of a consensus machine. It has at most one survey, one run and one
/// participation at a time.
struct RecoveryState {
    /// The survey for a request that has no response yet.
    var survey:
        (run: RecoveryRun, request: RecoveryRequest, requester: WorkerAddress, ticket: UInt64)?
    /// The accepted recovery that this node coordinates.
    var run: RecoveryRun?
    /// Tick of the last poll of the recovery in which this node takes part.
    var polledAt: Int?
    /// Messages from these nodes are ignored during the recovery.
    var ignoredNodes: Set<NodeID> = []
    /// Whether a change has been forced on some range, here or elsewhere. That range may have lost
    /// data that was acknowledged to this node in its current epoch.
    var hasForced = false
    /// Each worker's last response, and the tick of the inquiry that it responds to.
    var coverage: [WorkerIndex: (askedAt: Int, part: Coverage)] = [:]
    /// The nodes in the last node registry received, or nil before the first.
    private(set) var members: Set<NodeID>?
    /// The members that have left according to that registry or an earlier one. Registries may
    /// arrive in any order.
    private(set) var gone: Set<NodeID> = []
    /// Front nodes take no part. They are expelled with the lost nodes, and join again.
    private(set) var fronts: Set<NodeID> = []

    mutating func note(_ nodeRegistry: NodeRegistry) {
        members = Set(nodeRegistry.nodes.keys)
        gone = gone.intersection(nodeRegistry.nodes.keys).union(nodeRegistry.storing(.gone))
        fronts = fronts.intersection(nodeRegistry.nodes.keys).union(nodeRegistry.fronts)
            .subtracting(gone)
    }
}

/// Recovers, on an operator's request, ranges that have permanently lost their quorum.
///
/// ```
///   survey: do all other nodes respond, and does none hear the lost nodes? -> the response
///   repair: a stuck range's best replica forces an entry that makes it the only voter
///           the leader of `system` expels the lost nodes; repeat until each range has a leader
///           then keys without any replica get an empty range on the first survivor
///   end:    if anything was forced, every node starts a new epoch
/// ```
/// Recovery needs only the links between cluster loops: no leader, lease or readiness. Its only
/// lasting effects are log entries and whole ranges, so an interrupted recovery can simply be
/// requested again.
extension ConsensusMachine {
    func receive(_ message: RecoveryMessage, from sender: WorkerAddress) {
        switch message {
        case .request(let ticket, let request): begin(request, ticket, for: sender)
        case .poll(let poll): participate(in: poll, of: sender)
        case .report(let report):
            recovery.survey?.run.receive(report, from: sender.node)
            recovery.run?.receive(report, from: sender.node)
        case .coverage(let tick, let part):
            guard sender.node == address.node else { return countDamagedFrame() }
            recovery.coverage[sender.worker] = (Int(clamping: tick), part)
        case .response, .expel, .inquiry, .create, .begun, .recovered, .ended: countDamagedFrame()
        }
    }

    func tickRecovery() {
        guard peers.ticks % (2 * options.heartbeatTicks) == 0 else { return }
        // Without a leader of `system`, a restarted node is not sent the node registry. An empty
        // `expel` requests it.
        if recovery.members == nil, hasListened, let group = groups[.system] {
            tell(.expel([]), to: group.home)
        }
        if let polledAt = recovery.polledAt, hasPassed(RecoveryLimits.lapseTimeouts, polledAt) {
            endParticipation()
        }
        tickSurvey()
        tickRun()
    }

    private func hasPassed(_ timeouts: Int, _ since: Int) -> Bool {
        peers.ticks - since >= timeouts * options.electionTicks
    }

    /// Whether this node has been running long enough to tell which peers are silent.
    private var hasListened: Bool { hasPassed(RecoveryLimits.silenceTimeouts, 0) }

    private func tell(_ message: RecoveryMessage, to other: WorkerAddress) {
        if other == address { return receive(message, from: address) }
        sendBuffer.send(.recovery, to: other) { message.encode(into: &$0) }
    }

    // MARK: The coordinator

    private func begin(_ request: RecoveryRequest, _ ticket: UInt64, for requester: WorkerAddress) {
        if recovery.fronts.contains(address.node) {
            return tell(.response(ticket, RecoveryResponse(.front)), to: requester)
        }
        if request.lost.contains(address.node) {
            return tell(
                .response(ticket, RecoveryResponse(.heard, nodes: [address.node])), to: requester)
        }
        guard recovery.survey == nil else {
            return tell(.response(ticket, RecoveryResponse(.busy)), to: requester)
        }
        let run = RecoveryRun(
            lost: request.lost, on: address.node, round: random.next(), at: peers.ticks)
        recovery.survey = (run, request, requester, ticket)
    }

    private func tickSurvey() {
        guard var survey = recovery.survey else { return }
        let response = survey.run.response(fronts: recovery.fronts)
        if response.verdict == .silent,
            !hasPassed(RecoveryLimits.surveyTimeouts, survey.run.startedAt)
        {
            return poll(survey.run)
        }
        recovery.survey = nil
        tell(.response(survey.ticket, response), to: survey.requester)
        guard response.verdict == .possible, survey.request.acceptsDataLoss else { return }
        survey.run.beginRepair(expelling: recovery.fronts)
        recovery.run = survey.run
    }

    private func tickRun() {
        guard var run = recovery.run else { return }
        if run.silent.isEmpty {
            run.conclude(at: peers.ticks, electionTicks: options.electionTicks)
        }
        let isOver = run.poll.stage == .end || hasPassed(RecoveryLimits.runTimeouts, run.startedAt)
        recovery.run = isOver ? nil : run
        poll(run)
    }

    private func poll(_ run: RecoveryRun) {
        for node in run.survivors {
            tell(.poll(run.poll), to: WorkerAddress(node: node, worker: .consensus))
        }
    }

    // MARK: Every survivor

    private var firstWorker: WorkerAddress {
        WorkerAddress(node: address.node, worker: WorkerIndex(0))
    }

    private func participate(in poll: RecoveryPoll, of sender: WorkerAddress) {
        switch poll.stage {
        case .survey: break
        case .repair: repair(poll)
        case .end:
            // Expire at the next check rather than now, so that the polls to other nodes are sent
            // first.
            if recovery.polledAt != nil {
                recovery.polledAt = -RecoveryLimits.lapseTimeouts * options.electionTicks
            }
            return
        }
        guard let coverage = inquire() else { return }
        guard awaited.isEmpty, hasListened, recovery.members != nil || groups[.system] == nil
        else { return }
        tell(.report(report(to: poll, coverage)), to: sender)
    }

    /// Asks the workers for their replicas. Returns their previous responses if all of them are
    /// recent.
    private func inquire() -> Coverage? {
        let workers = (0..<options.workers).map { WorkerIndex(UInt16($0)) }
        for worker in workers {
            let home = WorkerAddress(node: address.node, worker: worker)
            tell(.inquiry(tick: UInt64(peers.ticks)), to: home)
        }
        let fresh = workers.compactMap { recovery.coverage[$0] }
            .filter { !hasPassed(RecoveryLimits.coverageTimeouts, $0.askedAt) }
        return fresh.count == workers.count ? Coverage(joining: fresh.map(\.part)) : nil
    }

    private func report(to poll: RecoveryPoll, _ coverage: Coverage) -> RecoveryReport {
        let views = groups.values.map { ReplicaView($0, on: address.node) }
        let members = recovery.members ?? []
        let silence = RecoveryLimits.silenceTimeouts * options.electionTicks
        return RecoveryReport(
            round: poll.round,
            known: members.union(views.flatMap { $0.members.nodes.map(\.node) })
                .subtracting(recovery.fronts),
            gone: recovery.gone,
            heard: poll.lost.intersection(peers.nodes).filter {
                peers.silence(of: $0) < silence
            },
            hasExpelled: hasExpelled(poll.lost), views: views.sorted { $0.range < $1.range },
            coverage: coverage)
    }

    private func hasExpelled(_ lost: Set<NodeID>) -> Bool {
        groups[.system] == nil || lost.isSubset(of: recovery.gone)
    }

    private func repair(_ poll: RecoveryPoll) {
        recovery.polledAt = peers.ticks
        recovery.ignoredNodes = poll.lost
        if poll.hasForced, !recovery.hasForced {
            recovery.hasForced = true
            tell(.begun, to: firstWorker)
        }
        let lost = poll.lost.union(recovery.gone)
        // A quiescent leader would never notice that it has lost its quorum.
        for group in groups.values where !group.members.hasMajority(without: lost) {
            group.node.wake()
        }
        for order in poll.orders { force(order, without: lost) }
        for group in poll.superseded.compactMap({ groups[$0] }) { retire(group) }
        // A late order may arrive after the range was created here and has since moved away.
        for range in poll.successors
        where range.voters == [address.node] && awaited.isEmpty && groups[range.id] == nil
            && removed[range.id] == nil
        {
            tell(.create(range), to: firstWorker)
        }
        if !hasExpelled(poll.lost), let group = groups[.system] {
            tell(.expel(poll.lost), to: group.home)
        }
    }

    /// Forces the change only if the replica is still in exactly the state that was chosen, because
    /// orders can be duplicated or late.
    private func force(_ order: RecoveryOrder, without lost: Set<NodeID>) {
        guard order.bestReplica.node == address.node, let group = groups[order.bestReplica.range],
            ReplicaView(group, on: address.node) == order.bestReplica
        else { return }
        let forced = ForcedConfigurationChange(
            replica: group.node.id, node: address.node, lost: lost)
        group.node.force(forced.change, term: order.term)
        group.forcedIndex = group.node.lastEntry.index
        markDirty(group)
        tell(.recovered(group.range, lastIndex: order.bestReplica.last.index), to: firstWorker)
    }

    private func endParticipation() {
        recovery.polledAt = nil
        if recovery.hasForced { tell(.ended, to: firstWorker) } else { recovery.ignoredNodes = [] }
    }
}
