import Base
import NodeServices
import Inbox
import KV
import Policy
import Queues
import Sinks

/// This node's part in one partition: it attaches when `OwnerElection` says so, makes the queue
/// match the record, and starts and stops the partition's thread. Confined to the supervisor.
///
/// ```
///   attach -> confirm that the record is current -> reconcile the queue -> let the thread work
/// ```
/// That order keeps a node with an old record from doing harm. A later owner fences its changes,
/// and a deletion that it has not seen comes after its attach, and so removes the queue.
final class PartitionOwnership {
    let monitor: PartitionMonitor
    private(set) var run: PartitionRun?
    /// Whether the last review has found nothing to send, and no reason for another owner.
    private(set) var isIdle = false
    private let number: Int
    private let queue: ManagedQueue
    private let environment: SinkEnvironment
    private let schedule: ReviewSchedule
    private var election: OwnerElection
    /// When the queue's range last named this node as the owner.
    private var confirmedAt = Instant.zero
    /// The other nodes that could own the partition, as of the last review.
    private var peers: [NodeID] = []
    private let probe: ReachabilityProbe
    /// When this node last could not connect as the owner.
    private var cutOffAt: Instant?
    private var reportRequest: UInt32?
    /// The last definition that has read a stream on this node.
    private var streamReader: SinkDefinition?

    init(
        _ record: StoredConnector, number: Int, _ channel: NodeChannel,
        _ environment: SinkEnvironment, _ probe: ReachabilityProbe, _ schedule: ReviewSchedule
    ) {
        self.probe = probe
        queue = ManagedQueue(record.queues[number], channel)
        election = OwnerElection(queue: queue.name.clientID, node: channel.address.node)
        monitor = PartitionMonitor(record, partition: number, environment)
        (self.number, self.environment, self.schedule) = (number, environment, schedule)
    }

    /// `summary` is the state of the queue, or nil if its range did not respond.
    func review(
        _ assignment: ConnectorAssignment, _ summary: SessionSummary?, _ candidates: [NodeID]
    )
        throws(QueueError)
    {
        let now = queue.channel.now
        let isCandidate = candidates.contains(queue.channel.address.node)
        isIdle = false
        peers = candidates.filter { $0 != queue.channel.address.node }
        if let run {
            let isOwner = summary.map { $0.isAttached && $0.ownerEpoch == run.epoch }
            if isOwner == true { confirmedAt = now }
            if isOwner == false || now - confirmedAt > SinkLimits.unconfirmedOwnerTime {
                stop(within: .zero)
            } else if !isCandidate || !run.record.runs(like: assignment.record) {
                stop(within: SinkLimits.stopTime)
            }
            let isCutOff =
                candidates.count > 1 && monitor.report.state == .retrying && run.orders.mayConnect
                && probe.reaches(run.definition.addresses) == false
            monitor.setCutOff(isCutOff)
            if isCutOff {
                cutOffAt = now
                queue.channel.wakeSupervisors(of: run.record, on: peers)
            }
            collect(detaching: !isCandidate)
        }
        guard let summary else { throw QueueError(.refused(.unavailable)) }
        if run == nil { try attachIfDue(assignment, summary, candidates) }
        if let run, !run.channel.isClosed { try apply(assignment, to: run) }
        isIdle =
            summary.queuedMessages == 0 && summary.principal != ManagedQueue.unableUser
            && summary.owner.map { $0.node == election.rank(candidates).first } == true
            && isRunning(assignment, owner: summary.owner?.node)
    }

    /// Only the owner knows. It wakes the other nodes if they should replace it.
    private func isRunning(_ assignment: ConnectorAssignment, owner: NodeID?) -> Bool {
        guard let run else { return owner != queue.channel.address.node }
        let report = monitor.report
        return run.orders.stopBy == nil && report.state == .running
            && report.revision == assignment.revision
    }

    /// Call it when the reviews go on after a pause, in which nobody has asked for a confirmation.
    func resumeReviews() { confirmedAt = queue.channel.now }

    /// Tells the thread to stop. Later calls cancel it once the time is over.
    func stop(within span: Duration) {
        guard let run else { return }
        let now = queue.channel.now
        let deadline = min(run.orders.stopBy ?? .distantFuture, now + span)
        run.order { $0.stopBy = deadline }
        if now >= deadline { run.channel.cancel() }
    }

    /// Forgets a thread that has ended. Without `detaching`, this node stays the owner.
    func collect(detaching: Bool) {
        guard let run else { return }
        if run.orders.stopBy != nil { stop(within: SinkLimits.stopTime) }
        guard run.ended.hasOpened else { return }
        if detaching {
            queue.detach(run.epoch)
            queue.channel.wakeSupervisors(of: run.record, on: peers)
        }
        self.run = nil
        monitor.setOwner(false)
    }

    private func attachIfDue(
        _ assignment: ConnectorAssignment, _ summary: SessionSummary, _ candidates: [NodeID]
    ) throws(QueueError) {
        let isAble = { [environment, number, queue] in
            let connector = try? environment.makeConnector(
                assignment.record, assignment.definition, partition: number, queue.channel)
            connector?.close()
            return connector != nil
        }
        let now = queue.channel.now
        let addresses = assignment.definition.addresses
        let isCutOff = !addresses.isEmpty && isOwnerCutOff(summary)
        let owner = summary.owner.map {
            ($0.node, summary.principal != ManagedQueue.unableUser && !isCutOff)
        }
        let needsProof = isCutOff || cutOffAt != nil && !addresses.isEmpty
        let waits = owner?.1 == true && cutOffAt.map { now - $0 < SinkLimits.cutOffTime } == true
        let isDue = election.shouldAttach(owner, among: candidates, now: now) { [probe] in
            !waits && (!needsProof || probe.reaches(addresses) == true) && isAble()
        }
        guard isDue else { return }
        cutOffAt = nil
        invariant(self.run == nil, "a partition is started while its thread runs")
        let own = ManagedQueue(queue.name, try NodeChannel(environment.gateway))
        let attachment = try own.attach(
            after: summary, limits: assignment.definition.queueLimits, isAble: isAble())
        let run = PartitionRun(
            assignment, partition: number, own, attachment, monitor, environment, schedule)
        (self.run, confirmedAt) = (run, queue.channel.now)
        if summary.isAttached { CoverageMark.sinkTakeover.reach() }
        monitor.setOwner(true)
        PartitionThread.start(run)
    }

    private func isOwnerCutOff(_ summary: SessionSummary) -> Bool {
        guard let owner = summary.owner, owner.node != queue.channel.address.node else {
            return false
        }
        // The response to the previous review's request, so that a silent owner delays nothing.
        let request = queue.channel.send(queue.request(.report), to: owner)
        guard let earlier = exchange(&reportRequest, with: request) else { return false }
        return queue.channel.wait(for: earlier, until: .zero).bytes.flatMap {
            try? PartitionReport($0)
        }?.isCutOff == true
    }

    private func apply(_ assignment: ConnectorAssignment, to run: PartitionRun) throws(QueueError) {
        let (record, definition) = (assignment.record, assignment.definition)
        run.order { $0.pairedSinks = assignment.pairedSinks }
        guard monitor.report.revision != assignment.revision else {
            // Its stream may have been deleted.
            if definition.sink?.source != nil { try settlePosition(of: run) }
            return
        }
        let current = try queue.channel.currentConfiguration().connector(record.role, record.name)
        guard current?.revision == assignment.revision else { throw .lost }
        run.order {
            $0.isPaused = !record.forwardsMessages
            $0.mayConnect = !record.isPausedByRestore
        }
        // A thread that is stopping still works with the earlier definition, and may move its
        // position. The change is in force only when the next run has settled that position.
        let isRunCurrent = run.record.runs(like: record)
        guard isRunCurrent || record.handover == nil else { return }
        if record.handover?.phase != .stopping {
            guard try connectSource(assignment, to: run, isRunCurrent: isRunCurrent) else { return }
        }
        run.order { $0.handover = record.handover }
        monitor.setRevision(assignment.revision)
    }

    /// Makes the subscriptions and the position match the definition. Returns whether they do.
    private func connectSource(
        _ assignment: ConnectorAssignment, to run: PartitionRun, isRunCurrent: Bool
    ) throws(QueueError) -> Bool {
        let record = assignment.record
        // The new source of messages begins before the earlier one ends, so that no message falls
        // between a sink's subscriptions and its position in a stream.
        if let sink = assignment.definition.sink, sink.source != nil {
            guard isRunCurrent else { return false }
            try settlePosition(of: run)
            do {
                _ = try StreamFeeder.open(sink, queue, run.epoch, during: record.handover)
                guard try mayRemoveSubscriptions(of: record) else { return false }
            } catch {
                guard error.kind == .definitionInvalid else { throw error }
            }
            try reconcile(assignment, as: run)
        } else {
            try reconcile(assignment, as: run)
            guard isRunCurrent else { return false }
            if record.handover == nil { try settlePosition(of: run) }
        }
        return true
    }

    /// Subscriptions and streams divide the topics differently among the partitions of a sink. The
    /// subscriptions of each must therefore stay until all have a position, or a handover has one.
    private func mayRemoveSubscriptions(of record: StoredConnector) throws(QueueError) -> Bool {
        guard record.handover == nil, record.partitions > 1,
            try queue.summary().subscriptionCount > 0
        else { return true }
        for name in record.queues {
            let partition = ManagedQueue(name, queue.channel)
            if try StreamFeeder.storedCursor(of: partition) == nil { return false }
        }
        return true
    }

    private func reconcile(_ assignment: ConnectorAssignment, as run: PartitionRun)
        throws(QueueError)
    {
        let reconciler = Reconciler(
            (assignment.record, assignment.revision), reader: (number, run.epoch))
        let deadline = queue.channel.now + ManagementLimits.requestTime
        guard queue.channel.complete(reconciler, until: deadline)?.isSuperseded == false else {
            throw .lost
        }
    }

    private func settlePosition(of run: PartitionRun) throws(QueueError) {
        guard queue.channel.configuration.snapshot.revision(of: .stream) > 0 else { return }
        try AbandonedPosition(run, queue)?.settle(earlier: streamReader)
        streamReader = run.definition.sink?.source == nil ? nil : run.definition.sink
    }
}

extension StoredConnector {
    fileprivate func runs(like other: StoredConnector) -> Bool {
        definition == other.definition && overridesOrigin == other.overridesOrigin
            && earlier == other.earlier && (handover != nil || other.handover == nil)
            && handover?.interimFilters == other.handover?.interimFilters
    }
}
