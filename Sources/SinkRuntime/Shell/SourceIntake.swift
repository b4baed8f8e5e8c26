import Base
import Queues
import Sinks

/// Publishes what a source or the inbound side of a bridge receives.
///
/// ```
///   receive a batch -> publish it, and store its dead letters -> commit it -> receive ...
/// ```
/// It never blocks on a publish, because two bridges with full queues would wait for each other.
/// Confined to the partition's thread, and bounded by one batch.
final class SourceIntake {
    private let run: PartitionRun
    private let connector: any SourceConnector
    private var machine: SinkMachine
    /// For failures of the connector.
    private var backoff: Backoff
    private var publish: LocalPublish?
    /// Whether the source has been paused since the last `receive`.
    private var wasPaused = false
    /// Whether a batch was received and is not committed.
    private(set) var isBusy = false
    /// The connector's descriptor while the next step waits for its input.
    private(set) var awaitedInput: Int32?

    init(_ run: PartitionRun, _ connector: any SourceConnector) {
        self.run = run
        self.connector = connector
        machine = SinkMachine(seed: run.channel.runtime.randomNumber())
        backoff = Backoff(seed: run.channel.runtime.randomNumber())
    }

    var failure: ConnectorFailure? {
        if let publish, run.channel.now - publish.startedAt > ManagementLimits.requestTime {
            return ConnectorFailure(
                .temporary, "publishing waits for a full sink, a slow subscriber or a quorum")
        }
        return machine.backoff.failure ?? backoff.failure ?? connector.obstacle
    }

    func retryNow() { backoff.retryNow() }

    /// Returns when to call it again.
    func step(_ orders: PartitionRun.Orders) -> Instant {
        awaitedInput = nil
        if orders.isPaused { wasPaused = true }
        defer { run.account(machine.takeCounts()) }
        if !machine.isEmpty { return forward() }
        _ = machine.takeFinished()
        do {
            // After a failed commit, the connector repeats it, or receives the batch again.
            if exchange(&isBusy, with: false) { try connector.commit() }
            guard !orders.isPaused, orders.stopBy == nil else { return .distantFuture }
            guard run.channel.now >= backoff.retryAt else { return backoff.retryAt }
            if exchange(&wasPaused, with: false) { connector.resume() }
            let waits = connector.descriptor == nil
            let batch = try connector.receive(waiting: waits ? ManagementLimits.waitSlice : .zero)
            backoff.succeed()
            if batch.isEmpty { awaitedInput = connector.descriptor } else { add(batch, orders) }
            return awaitedInput == nil ? .zero : .distantFuture
        } catch {
            backoff.fail(error, now: run.channel.now)
            return backoff.retryAt
        }
    }

    private func add(_ batch: SourceBatch, _ orders: PartitionRun.Orders) {
        isBusy = true
        let (now, wallTime) = (run.channel.now, run.environment.node.wallTime())
        let guards = orders.pairedSinks + [LoopGuard(run.record, allowsReplies: true)]
        // A circle through Kafka always has a sink, which marks the message.
        let marks = connector.bridge == nil ? [] : guards
        var counts = SinkCounts()
        (counts.filtered, counts.shed) = (batch.filtered, batch.dropped)
        for var message in batch.messages {
            guard !guards.contains(where: { $0.isLooping(message) }) else {
                counts.looped += 1
                continue
            }
            for one in marks { one.mark(&message) }
            message.time = wallTime
            let receipt = QueueReceipt(unstored: message)
            machine.add(message, receipt, now: now)
        }
        for var rejected in batch.rejected {
            rejected.message.time = wallTime
            machine.addLetter(rejected.message, reason: rejected.reason)
        }
        if let warning = batch.warning { run.monitor.warn(warning) }
        run.account(counts)
    }

    private func forward() -> Instant {
        if let count = publish?.count {
            guard let result = publish?.result() else { return .distantFuture }
            publish = nil
            machine.sent(count, result, now: run.channel.now)
            return .zero
        }
        switch machine.next(now: run.channel.now, wallTime: run.environment.node.wallTime()) {
        case .wait(let deadline): return machine.isEmpty ? .zero : deadline
        case .send(let batch): publish = LocalPublish(batch, by: run.record, run.channel)
        case .dryRun: invariant(false, "a source has no progress mark")
        case .storeDrops: invariant(false, "a source has no outageMaxAge")
        case .deadLetter(let whole):
            let letters = whole.map {
                $0.asInboundLetter(of: run.record, within: run.definition.deadLetterLimits)
            }
            let (isStored, failure) = run.store(letters)
            machine.stored(isStored, failure: failure, now: run.channel.now)
        }
        return .zero
    }
}
