import Base
import NodeServices
import Inbox
import Policy
import Queues

/// Looks after one sink or source on this node, from its creation until its queues are gone.
///
/// Every node has one, on a thread of its own, so a range without a quorum delays only the sinks
/// that have a queue in it. It never waits for a destination. The thread ends while the sink is
/// quiet, and `schedule` ensures that only one thread uses the supervisor at a time.
final class ConnectorSupervisor: @unchecked Sendable {
    /// The first revision that this node has seen. Name, number and partitions never change.
    let record: StoredConnector
    let alarmQueueID: [UInt8]
    /// It must be woken when the records change or the node stops.
    let schedule: ReviewSchedule
    private let environment: SinkEnvironment
    private let channel: NodeChannel
    private let partitions: [PartitionOwnership]
    private let metrics: SinkMetrics
    /// The parsed record, and the revision of all sinks and sources that it was made from.
    private var parsed: (assignment: ConnectorAssignment, revision: UInt64)?
    private var replay: RetainedReplay?
    /// The last revision that was logged as unreadable.
    private var unreadable: UInt64?
    /// The last measurement of a sink for all tenants, if it has found no backlog.
    private var emptyTenants: (queues: [QueueState], isOwned: [Bool], until: Instant)?

    init(_ record: StoredConnector, _ environment: SinkEnvironment, _ schedule: ReviewSchedule)
        throws(QueueError)
    {
        let channel = try NodeChannel(environment.gateway)
        (self.record, self.environment) = (record, environment)
        (self.schedule, self.channel) = (schedule, channel)
        alarmQueueID = record.alarmQueue.clientID
        let probe = ReachabilityProbe(channel.runtime)
        partitions = (0..<record.partitions).map {
            PartitionOwnership(record, number: $0, channel, environment, probe, schedule)
        }
        metrics = SinkMetrics(record, in: environment.gateway.serviceMetrics)
    }

    private var wakeup: any Wakeup { schedule.wakeup }

    /// Reviews until the sink is quiet, its queues are gone, or the node stops.
    func run() {
        for partition in partitions { partition.resumeReviews() }
        guard reviewUntilQuiet() else {
            metrics.unregister()
            return schedule.recordStop(next: .ended)
        }
        CoverageMark.sinkQuiet.reach()
        schedule.recordStop(next: .waiting(until: channel.now + SinkLimits.quietInterval))
    }

    /// Returns false if the supervisor has ended.
    private func reviewUntilQuiet() -> Bool {
        while true {
            let seen = wakeup.count
            guard !environment.isStopping else {
                stopPartitions(within: SinkLimits.stopTime)
                return false
            }
            orderPace()
            var pause = SinkLimits.reviewRetry
            var isIdle = false
            do {
                guard let assignment = try currentAssignment() else {
                    try remove()
                    return false
                }
                pause = try review(assignment)
                isIdle = assignment.mayBeQuiet && replay == nil && partitions.allSatisfy(\.isIdle)
            } catch {
                // The status shows that a partition has no owner, or that its range is silent.
            }
            schedule.recordReview(isIdle: isIdle)
            if orderPace() { return true }
            wakeup.wait(after: seen, until: channel.now + pause)
        }
    }

    /// Tells the partitions' threads whether the sink is quiet, and returns that.
    @discardableResult
    private func orderPace() -> Bool {
        let isQuiet = schedule.isQuiet
        for partition in partitions { partition.run?.order { $0.isQuiet = isQuiet } }
        return isQuiet
    }

    /// Returns nil if the record is deleted.
    private func currentAssignment() throws(QueueError) -> ConnectorAssignment? {
        var configuration = channel.configuration.snapshot
        if let parsed, parsed.revision == configuration.revision(of: .connector) {
            return parsed.assignment
        }
        // A replica that is being rebuilt lacks records, and that must not delete a backlog.
        if find(in: configuration) == nil { configuration = try channel.currentConfiguration() }
        guard let stored = find(in: configuration), !stored.record.isDeleted else { return nil }
        if let known = parsed?.assignment, record.role == .sink, known.revision == stored.revision,
            known.record == stored.record
        {
            parsed?.revision = configuration.revision(of: .connector)
            return known
        }
        do {
            let assignment = try ConnectorAssignment(stored, in: configuration)
            parsed = (assignment, configuration.revision(of: .connector))
            return assignment
        } catch {
            reportUnreadable(stored, error)
            throw error
        }
    }

    private func reportUnreadable(_ stored: Versioned<StoredConnector>, _ error: QueueError) {
        guard unreadable != stored.revision else { return }
        unreadable = stored.revision
        let problem = ConnectorStatus.unreadable(error).escapedForLog
        environment.node.log(.error, "SINK_UNREADABLE \(record.subject): \(problem)")
    }

    private func find(in configuration: StoredConfiguration) -> Versioned<StoredConnector>? {
        configuration.connector(record.role, record.name)
            .flatMap { $0.record.number == record.number ? $0 : nil }
    }

    /// Returns the time until the next review.
    private func review(_ assignment: ConnectorAssignment) throws(QueueError) -> Duration {
        // Front nodes come and go, and each change of owner may repeat a batch.
        let live = try channel.nodes().filter { $0.state != .down && $0.role.storesData }
        let serving = live.filter { $0.state == .up && !$0.isDrained }
        let candidates = (serving.isEmpty ? live : serving).map(\.node)
        let isOwned = partitions.map { $0.run != nil }
        let names = record.queues + (isOwned[0] ? [record.deadLetterQueue] : [])
        let queues = QueueState.read(
            names, channel, measured: isOwned.indices.filter { isOwned[$0] }
        ) { $0 < isOwned.count && isOwned[$0] }
        var pause = SinkLimits.reviewInterval
        for (partition, queue) in zip(partitions, queues) {
            do { try partition.review(assignment, queue.summary, candidates) } catch {
                pause = SinkLimits.reviewRetry
            }
        }
        let backlogs = addTenants(of: assignment.record, to: queues, isOwned)
        measure(backlogs, isPaused: !assignment.record.forwardsMessages)
        if let coordinator = HandoverCoordinator(assignment, channel, environment) {
            guard partitions[0].run != nil else { return pause }
            try coordinator.advance()
            return SinkLimits.reviewRetry
        }
        return try replayRetained(assignment) ? .zero : pause
    }

    /// Listing the tenants' queues takes two queries for each range, so an idle sink does it less.
    private func addTenants(of record: StoredConnector, to queues: [QueueState], _ isOwned: [Bool])
        -> [QueueState]
    {
        guard record.tenant == nil, isOwned.contains(true) else { return queues }
        if let last = emptyTenants, last.isOwned == isOwned, channel.now < last.until {
            return last.queues
        }
        let all = QueueState.addTenants(of: record, to: queues, channel) { isOwned[$0] }
        let isEmpty = all.prefix(isOwned.count).allSatisfy { $0.isBacklogKnown && $0.messages == 0 }
        emptyTenants = isEmpty ? (all, isOwned, channel.now + SinkLimits.quietTime) : nil
        return all
    }

    /// Returns whether there was anything to do.
    private func replayRetained(_ assignment: ConnectorAssignment) throws(QueueError) -> Bool {
        guard let run = partitions[0].run else { return false }
        let lost = run.lostSession.withLock { $0.take() }
        guard assignment.record.awaitsRetained || lost != nil || replay != nil else { return false }
        if replay?.revision != assignment.revision || lost != nil {
            replay = RetainedReplay(assignment, channel)
        }
        if let lost { replay?.includesReceived = lost.isPersistent && lost.connections > 1 }
        if try replay?.advance(until: channel.now + SinkLimits.reviewInterval) == true {
            replay = nil
        }
        return true
    }

    private func measure(_ queues: [QueueState], isPaused: Bool) {
        var values = SinkMetrics.Values()
        let now = environment.node.wallTime()
        for (partition, queue) in zip(partitions, queues) where partition.run != nil {
            values.owned += 1
            if partition.monitor.report.isFailing, !isPaused { values.failing += 1 }
            values.backlog += queue.messages
            values.backlogBytes += queue.bytes
            values.ageSeconds = max(values.ageSeconds, queue.ageSeconds(at: now))
        }
        values.deadLetters = queues.dropFirst(partitions.count).first?.messages ?? 0
        values.queues =
            values.owned + queues.dropFirst(partitions.count).count { $0.summary?.isStored == true }
        let all = partitions.map(\.monitor.report.counts).reduce(SinkCounts(), +)
        values.messages = [all.delivered, all.retried, all.deadLettered, all.filtered, all.dropped]
        metrics.set(values)
    }

    private func stopPartitions(within span: Duration) {
        while true {
            let seen = wakeup.count
            for partition in partitions {
                partition.stop(within: channel.isClosed ? .zero : span)
                partition.collect(detaching: true)
            }
            guard partitions.contains(where: { $0.run != nil }) else { return }
            wakeup.wait(after: seen, until: channel.now + ManagementLimits.waitSlice)
        }
    }

    /// Also runs after the API has removed the queues, because this node may have created one
    /// again before it learned of the deletion.
    private func remove() throws(QueueError) {
        stopPartitions(within: .zero)
        let deadline = channel.now + ManagementLimits.requestTime
        guard channel.complete(Reconciler(cleaningUpAfter: record), until: deadline) != nil else {
            throw QueueError(.refused(.unknown))
        }
    }
}
