import Base
import Inbox
import NodeAPI
import Policy
import Queues
import Sinks

/// Counts the unread messages of a sink as dropped when it can no longer read them: its definition
/// names another stream, or its stream was deleted. Used by the supervisor of the owner.
struct AbandonedPosition {
    /// The number of a stream that is yet to be created. Real numbers are random.
    static let nextStreamNumber: UInt64 = 0

    private let run: PartitionRun
    /// The run's queue, on the supervisor's channel.
    private let queue: ManagedQueue
    private let position: SinkPosition

    init?(_ run: PartitionRun, _ queue: ManagedQueue) {
        guard let sink = run.definition.sink else { return nil }
        self.run = run
        self.queue = queue
        position = SinkPosition(sink, partition: run.partition)
    }

    /// `earlier` is the definition with which the position was read, if it is known.
    func settle(earlier: SinkDefinition?) throws(QueueError) {
        guard let cursor = try StreamFeeder.storedCursor(of: queue),
            isAbandoned(cursor, queue.channel.configuration.snapshot)
        else { return }
        let configuration = try queue.channel.currentConfiguration()
        guard isAbandoned(cursor, configuration) else { return }
        let reader = earlier.map { SinkPosition($0, partition: run.partition) } ?? position
        let count = try unread(from: cursor, by: reader, configuration)
        let name = cursor.layout.name
        if position.sink.source?.stream == name {
            let next = StreamLayout(
                name: name, number: Self.nextStreamNumber, keyLevel: nil, partitions: 1)
            let waiting = StreamCursor(beginningOf: next, followsGap: false)
            _ = try StreamFeeder.propose(.open, waiting, queue, run.epoch)
        } else {
            _ = try StreamFeeder.propose(.close, cursor, queue, run.epoch)
        }
        guard count > 0 else { return }
        var counts = SinkCounts()
        counts.expired = Int(clamping: count)
        run.monitor.add(counts)
        let cause = "the sink no longer reads the stream '\(name)' in which they were unread"
        queue.countDropped(counts.expired, .expired, ConnectorRequest.gapCause + cause)
    }

    private func isAbandoned(_ cursor: StreamCursor, _ configuration: StoredConfiguration) -> Bool {
        guard position.sink.source?.stream == cursor.layout.name else { return true }
        return cursor.layout.number != Self.nextStreamNumber
            && position.stream(in: configuration)?.layout != cursor.layout
    }

    /// If it cannot be known how many messages matched, all count.
    private func unread(
        from cursor: StreamCursor, by reader: SinkPosition, _ configuration: StoredConfiguration
    ) throws(QueueError) -> UInt64 {
        guard cursor.layout.number != Self.nextStreamNumber else { return 0 }
        let record = configuration.stream(cursor.layout.name, in: run.record.homeTenant)?.record
        guard let record, !record.isDeleted, record.layout == cursor.layout else {
            return try unreadInDeletedStream(from: cursor)
        }
        var backlogs = StreamBacklogs(queue.channel)
        guard
            let backlog = backlogs.count(
                in: record, from: cursor, filters: reader.filters, isOwn: reader.reads)
        else { throw QueueError(.refused(.unavailable)) }
        return (backlog.messages ?? backlog.lag) + (backlog.hasGap ? 1 : 0)
    }

    /// A partition whose end is not known counts as one message.
    private func unreadInDeletedStream(from cursor: StreamCursor) throws(QueueError) -> UInt64 {
        let tenant = run.record.homeTenant
        var count: UInt64 = 0
        for (number, offset) in cursor.offsets.enumerated() where position.reads(number) {
            let name = cursor.layout.partition(number, of: tenant.bytes)
            let partition = ManagedQueue(
                AdminSessionName(tenant: tenant, clientID: name.clientID), queue.channel)
            let end = PartitionState.decodeEnd(try partition.query(.streamEnd(name))) ?? .max
            guard offset < end else { continue }
            let isKnown =
                StreamOffset.recoveries(before: offset) == StreamOffset.recoveries(before: end)
            count += isKnown ? end - max(offset, 1) : 1
        }
        return count
    }
}
