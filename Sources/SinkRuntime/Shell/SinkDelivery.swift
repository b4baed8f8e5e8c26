import Base
import EventLoops
import Sinks

/// Moves the messages of one partition from its queue to a connector, as `SinkMachine` decides.
/// Confined to the partition's thread.
final class SinkDelivery {
    private let run: PartitionRun
    private let connector: any SinkConnector
    private let reader: QueueReader
    private let windowBytes: Int
    private var machine: SinkMachine
    /// When the destination last confirmed a message.
    private(set) var confirmedAt = Instant.zero

    init(_ run: PartitionRun, _ sink: SinkDefinition, _ connector: any SinkConnector) {
        self.run = run
        self.connector = connector
        let messages = sink.batch.messages * SinkLimits.creditBatches
        windowBytes = max(sink.batch.bytes * SinkLimits.creditBatches, SinkLimits.creditBytesMin)
        reader = QueueReader(
            run.queue, run.epoch, window: (max(messages, SinkLimits.creditMessagesMin), windowBytes)
        )
        let loopGuard: LoopGuard? =
            switch sink.destination {
            case .mqtt(let bridge): LoopGuard(run.record, allowsReplies: bridge.keepsMessages)
            case .kafka, .republish: LoopGuard(run.record)
            case .http, .postgres, .custom: nil
            }
        machine = SinkMachine(sink, loopGuard: loopGuard, seed: SecureRandom.uint64())
    }

    var failure: ConnectorFailure? { machine.backoff.failure }

    func retryNow() { machine.retryNow() }

    /// Sends at most one batch. Returns when to call it again. Throws if the queue has a new owner.
    func step(isPaused: Bool) throws(SinkError) -> Instant {
        let now = EventLoop.clock
        reader.setWindow(bytes: isPaused ? 0 : min(windowBytes, run.environment.creditShare))
        let (incarnation, partition) = (run.incarnation &+ run.record.idOffset, run.partition)
        let clock = run.environment.clock
        let (wallTime, clusterTime) = (
            clock.plausible(run.environment.node.wallTime(), at: now), clock.clusterTime(at: now)
        )
        try reader.read { entry, receipt in
            var message = entry
            message.correctFutureTime(wallTime: wallTime, clusterTime: clusterTime)
            (message.id.incarnation, message.id.partition) = (incarnation, partition)
            machine.add(message, receipt, now: now)
        }
        // Reading may have waited, and no batch may start after a change has been confirmed.
        let orders = run.orders
        let deadline = orders.isPaused || orders.stopBy != nil ? .distantFuture : act(now: now)
        let finished = machine.takeFinished()
        reader.finish(finished)
        run.account(machine.takeCounts())
        return finished.isEmpty ? min(deadline, reader.deadline) : .zero
    }

    private func act(now: Instant) -> Instant {
        let wallTime = run.environment.clock.messageTime(at: now)
        switch machine.next(now: now, wallTime: wallTime, isFull: reader.isFull) {
        case .wait(let deadline): return deadline
        case .send(let batch):
            let result = connector.send(batch)
            if result.handled > 0 { confirmedAt = EventLoop.clock }
            machine.sent(batch.count, result, now: EventLoop.clock)
        case .deadLetter(let letters):
            let (isStored, failure) = run.store(letters)
            machine.stored(isStored, failure: failure, now: EventLoop.clock)
        }
        return .zero
    }

    /// Acknowledges what the destination has confirmed, so that the next owner does not repeat it.
    func finish() { try? reader.flush() }
}
