import Base
import NodeServices
import Queues
import Sinks

/// The thread of one running partition. It owns the connector, and drives it in both directions.
struct PartitionThread {
    private let run: PartitionRun
    private let connector: any Connector
    private var delivery: SinkDelivery?
    private var intake: SourceIntake?
    private var feeder: StreamFeeder?
    /// For failures of `Connector.maintain`.
    private var upkeep: Backoff
    private var maintainedAt = Instant.zero

    /// Opens `run.ended` and wakes the supervisor when the thread has ended or cannot start.
    static func start(_ run: PartitionRun) {
        run.environment.countRunning(1)
        let end: @Sendable () -> Void = {
            run.environment.countRunning(-1)
            run.ended.open()
        }
        let hasStarted = run.channel.runtime.start(name: "apus-sink") {
            if let connector = makeConnector(run) {
                var thread = PartitionThread(run, connector)
                // After a takeover, the new owner repeats what is not acknowledged.
                try? thread.work()
                connector.close()
            }
            end()
            run.schedule.wake()
        }
        guard !hasStarted else { return }
        run.monitor.setFailure(ConnectorFailure(.temporary, "the node cannot start a thread"))
        end()
    }

    /// Retries until the library and the secrets are there. Returns nil if the run ends first.
    private static func makeConnector(_ run: PartitionRun) -> (any Connector)? {
        while true {
            let seen = run.channel.wakeup.count
            guard run.orders.stopBy == nil, !run.channel.isClosed else { return nil }
            do {
                return try run.environment.makeConnector(
                    run.record, run.definition, partition: run.partition, run.channel)
            } catch {
                run.monitor.setFailure(error)
            }
            run.channel.wakeup.wait(after: seen, until: run.channel.now + SinkLimits.reviewInterval)
        }
    }

    private init(_ run: PartitionRun, _ connector: any Connector) {
        self.run = run
        self.connector = connector
        upkeep = Backoff(seed: run.channel.runtime.randomNumber())
        if let sink = run.definition.sink, let sender = connector as? any SinkConnector {
            delivery = SinkDelivery(run, sink, sender)
            if sink.source != nil { feeder = StreamFeeder(run, sink) }
        }
        if run.definition.sink?.isTwoWay != false, let source = connector as? any SourceConnector {
            intake = SourceIntake(run, source)
        }
    }

    private mutating func work() throws(QueueError) {
        let wakeup = run.channel.wakeup
        var reported: ConnectorFailure??
        var watch = BridgeWatch(run)
        while !run.channel.isClosed {
            let (seen, orders) = (wakeup.count, run.orders)
            if orders.stopBy != nil, intake?.isBusy != true { break }
            // Resuming then retries at once.
            if orders.isPaused { retryNow() }
            var deadline =
                orders.mayConnect ? maintain() : run.channel.now + SinkLimits.reviewInterval
            // Whatever ends the wait earlier, the connection is checked before the next batch.
            if orders.isQuiet, upkeep.failure == nil {
                deadline = maintainedAt + SinkLimits.quietInterval
            }
            if let feeder, let delivery, !orders.isPaused, orders.handover == nil {
                let next = feeder.step(
                    searchWindow: delivery.searchWindow, lastRemoval: delivery.finishedAt)
                deadline = min(deadline, next)
            }
            if let delivery {
                deadline = min(
                    deadline,
                    try delivery.step(
                        isPaused: orders.isPaused, isQuiet: orders.isQuiet,
                        isFeederFull: feeder?.isFull == true))
            }
            if let intake { deadline = min(deadline, intake.step(orders)) }
            let bridge = connector.bridge
            if let bridge { watch.review(bridge) }
            let failure = [
                delivery?.failure, intake?.failure, feeder?.failure, upkeep.failure,
                bridge?.refusal,
            ].lazy.compactMap { $0 }.first
            if reported != .some(failure), !run.channel.isClosed {
                run.monitor.setFailure(failure)
                run.schedule.recordActivity()
                reported = .some(failure)
            }
            if orders.stopBy != nil, intake?.isBusy != true { break }
            wakeup.wait(after: seen, until: deadline, orInput: intake?.awaitedInput)
        }
        delivery?.finish()
        if let bridge = connector.bridge { watch.finish(bridge) }
    }

    private func retryNow() {
        delivery?.retryNow()
        intake?.retryNow()
    }

    /// Keeps the connection alive while nothing else uses it. Returns when that is next due.
    private mutating func maintain() -> Instant {
        if let confirmedAt = delivery?.confirmedAt, confirmedAt > maintainedAt {
            maintainedAt = confirmedAt
            upkeep.succeed()
        }
        // The source has reconnected by itself.
        if let intake, intake.isBusy || intake.awaitedInput != nil { upkeep.retryNow() }
        let due = max(maintainedAt + SinkLimits.reviewInterval, upkeep.retryAt)
        guard run.channel.now >= due else { return due }
        do {
            try connector.maintain()
            if upkeep.failure != nil { retryNow() }
            upkeep.succeed()
        } catch {
            delivery?.recordUnreachable()
            upkeep.fail(error, now: run.channel.now)
        }
        maintainedAt = run.channel.now
        return maintainedAt + SinkLimits.reviewInterval
    }
}
