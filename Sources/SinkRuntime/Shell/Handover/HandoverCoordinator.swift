import Base
import Inbox
import NodeAPI
import Policy
import Queues

/// Moves a `SinkHandover` to its next phase. The supervisor that owns the first partition does
/// this. It keeps no state, and only replaces the revision that it has examined.
struct HandoverCoordinator {
    /// The longest wait for inserts in flight if a later one would only be sent twice.
    private static let repeatTime = Duration.seconds(1)
    /// One of the waits for inserts that must not be missed. The sink sends nothing meanwhile.
    private static let attemptTime = Duration.seconds(10)

    private let record: StoredConnector
    private let revision: UInt64
    private let handover: SinkHandover
    private let channel: NodeChannel
    private let queues: [ManagedQueue]
    private let barrier: InsertBarrier

    init?(_ assignment: ConnectorAssignment, _ channel: NodeChannel, _ environment: SinkEnvironment)
    {
        guard let handover = assignment.record.handover else { return nil }
        self.handover = handover
        self.channel = channel
        record = assignment.record
        revision = assignment.revision
        queues = assignment.record.queues.map { ManagedQueue($0, channel) }
        barrier = InsertBarrier(queue: queues[0]) { [environment] in environment.isStopping }
    }

    func advance() throws(QueueError) {
        var next = record
        next.handover = try nextState()
        if next.handover != handover { _ = try channel.put(next, replacing: revision) }
    }

    private func nextState() throws(QueueError) -> SinkHandover? {
        guard
            let stream = handover.stream(of: record.homeTenant, in: channel.configuration.snapshot)
        else {
            // `AbandonedPosition` counts what was unread in a deleted stream.
            let current = try channel.currentConfiguration()
            guard handover.stream(of: record.homeTenant, in: current) == nil else {
                return handover
            }
            return try ConnectorDefinition.handover(after: record, in: current)
        }
        var next = handover
        switch handover.phase {
        case .stopping:
            guard try isInForce() else { break }
            next.queueStarts = try progress().map(\.newestSequence)
            // What the queues have had so far must be in the stream before its start.
            if !handover.leavesStream { try barrier.wait(atMost: Self.repeatTime) }
            next.streamStarts = try StreamPartitions(stream, channel).ends()
            next.phase = .switching
        case .switching:
            guard try isInForce() else { break }
            // What took the old routes must be stored before the ends, and then its copies too.
            guard try barrier.wait(atMost: Self.attemptTime) else { break }
            next.streamEnds = try StreamPartitions(stream, channel).ends()
            if handover.leavesStream { try barrier.wait(atMost: Self.repeatTime) }
            next.queueEnds = try progress().map(\.newestSequence)
            next.phase = .finishing
        case .finishing:
            let all = channel.configuration.snapshot
            if !handover.isBeingUndone {
                next.interimFilters = try ConnectorDefinition.interimFilters(of: record, in: all)
                guard next == handover, try isFinished(stream) else { break }
                // The next handover changes no subscriptions before it has noted its starts.
                if handover.interimFilters != nil, try !isInForce() { break }
            }
            return try ConnectorDefinition.handover(after: record, in: all)
        }
        return next
    }

    private func isInForce() throws(QueueError) -> Bool {
        try ConnectorStatus.read([(record, revision)], channel, measured: [])[0].isInForce
    }

    private func progress() throws(QueueError) -> [QueueProgress] {
        let numbers: [UInt32?] = queues.map {
            $0.send(.progress(ProgressQuery(session: $0.session)))
        }
        let all = channel.wait(for: numbers).compactMap { $0?.bytes.flatMap(QueueProgress.decode) }
        guard all.count == queues.count else { throw QueueError(.refused(.unavailable)) }
        return all
    }

    private func isFinished(_ stream: StoredStream) throws(QueueError) -> Bool {
        let ends = handover.leavesStream ? handover.queueStarts : handover.queueEnds
        guard zip(try progress(), ends).allSatisfy({ $0.oldestSequence > $1 }) else { return false }
        for queue in queues where handover.leavesStream {
            if try StreamFeeder.storedCursor(of: queue)?.layout == stream.layout { return false }
        }
        return true
    }
}
