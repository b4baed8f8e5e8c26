import Base
import Inbox
import KV
import MQTT
import NodeAPI
import Policy
import Queues
import Sinks

/// One period in which this node runs a partition, with one definition and one owner epoch. The
/// supervisor and the partition's thread share it.
final class PartitionRun: Sendable {
    /// What the supervisor tells the partition's thread.
    struct Orders: Equatable {
        var isPaused = true
        /// False while a restore keeps the connector from using the network.
        var mayConnect = false
        /// See `Quietness`.
        var isQuiet = false
        /// If set, the thread starts nothing new, and is cancelled at this time.
        var stopBy: Instant?
        /// For a source, the sinks whose messages it would bring back.
        var pairedSinks: [LoopGuard] = []
        /// Its phase is `stopping` until the supervisor has confirmed the record.
        var handover: SinkHandover?
    }

    let record: StoredConnector
    let definition: ConnectorDefinition
    let partition: Int
    let epoch: OwnerEpoch
    let incarnation: UInt64
    /// Its channel is attached to it, and belongs to the partition's thread.
    let queue: ManagedQueue
    let monitor: PartitionMonitor
    let environment: SinkEnvironment
    let schedule: ReviewSchedule
    let ended = Latch()
    /// Set by the thread when the remote broker had no session, and taken by the supervisor.
    let lostSession = Guarded<BridgeState?>(nil)
    private let state = Guarded(Orders())

    init(
        _ assignment: ConnectorAssignment, partition: Int, _ queue: ManagedQueue,
        _ attachment: (epoch: OwnerEpoch, incarnation: UInt64), _ monitor: PartitionMonitor,
        _ environment: SinkEnvironment, _ schedule: ReviewSchedule
    ) {
        self.schedule = schedule
        (record, definition) = (assignment.record, assignment.definition)
        (epoch, incarnation) = (attachment.epoch, attachment.incarnation)
        (self.partition, self.queue) = (partition, queue)
        (self.monitor, self.environment) = (monitor, environment)
        state.withLock {
            $0.mayConnect = !assignment.record.isPausedByRestore
            $0.handover = assignment.record.handover
            $0.handover?.phase = .stopping
        }
    }

    var channel: NodeChannel { queue.channel }
    var orders: Orders { state.withLock { $0 } }

    func order(_ change: (inout Orders) -> Void) {
        let hasChanged = state.withLock { orders in
            let old = orders
            change(&orders)
            return orders != old
        }
        if hasChanged { channel.wakeup.signal() }
    }

    /// Reports what has happened to messages.
    func account(_ counts: SinkCounts) {
        guard counts != SinkCounts() else { return }
        monitor.add(counts)
        for (queue, count) in divide(counts.expired, counts.expiredByTenant) {
            queue.countDropped(count, .expired, "the message expired before it was sent")
        }
        for (queue, count) in divide(counts.looped, counts.loopedByTenant) {
            queue.countDropped(count, .noLocal, "apus-via shows that the message would loop")
        }
        queue.countDropped(counts.shed, .slowConsumer, "QoS 0 arrived faster than it was published")
    }

    /// A drop counts for the tenant in whose queue the message was.
    private func divide(_ total: Int, _ byTenant: [TenantName: Int]) -> [(ManagedQueue, Int)] {
        guard record.tenant == nil else { return total > 0 ? [(queue, total)] : [] }
        return byTenant.sorted { $0.key < $1.key }.map {
            (ManagedQueue(record.queue(of: $0.key), channel), $0.value)
        }
    }

    /// Stores dead letters, and returns the arguments of `SinkMachine.stored`.
    func store(_ letters: [SinkMessage]) -> (isStored: [Bool], failure: ConnectorFailure?) {
        CoverageMark.sinkDeadLetter.reach()
        do {
            let isStored = try ManagedQueue(record.deadLetterQueue, channel)
                .append(letters, creatingWith: definition.deadLetterLimits)
            let full = "the dead letters are full; purge them, or raise deadLetters.queueBytes"
            return (isStored, isStored.contains(false) ? .init(.configuration, full) : nil)
        } catch {
            return ([], ConnectorFailure(.temporary, "cannot store a dead letter: \(error)"))
        }
    }

    /// A gap counts as one message if it is not known how many were for this sink.
    func countGap(from start: UInt64, to end: UInt64, in stream: StoredStream, _ filters: [[UInt8]])
    {
        let isKnown =
            TopicCoverage.covers(filters, all: stream.topics.map { Array($0.utf8) }) && start > 0
            && start < end
            && StreamOffset.recoveries(before: start) == StreamOffset.recoveries(before: end)
        var counts = SinkCounts()
        counts.expired = isKnown ? Int(end - start) : 1
        monitor.add(counts)
        queue.countDropped(
            counts.expired, .expired,
            ConnectorRequest.gapCause + "the stream has trimmed messages before the sink read them")
    }
}
