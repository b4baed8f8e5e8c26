import Inbox
import MQTT
import NodeAPI
import Policy
import Sinks

/// Which part of its stream one partition of a sink reads.
package struct SinkPosition: Sendable {
    package let sink: SinkDefinition
    package let partition: Int
    /// Set while the sink sends the rest of a stream that its definition no longer names.
    private let leaving: SinkHandover?

    package init(_ sink: SinkDefinition, partition: Int, during handover: SinkHandover? = nil) {
        leaving = handover?.leavesStream == true ? handover : nil
        self.sink = sink
        self.partition = partition
    }

    /// Nil unless the queue is a partition of a sink that exists.
    package init?(of queue: AdminSessionName, in configuration: StoredConfiguration) {
        let name = TopicCoverage.levels(of: queue.clientID).dropFirst().first ?? []
        let stored = configuration.connector(.sink, String(decoding: name, as: UTF8.self))
        guard let record = stored?.record, let partition = record.queues.firstIndex(of: queue),
            let sink = (try? ConnectorDefinition(running: record))?.sink
        else { return nil }
        self.init(sink, partition: partition, during: record.handover)
    }

    /// Empty for all topics.
    package var filters: [[UInt8]] {
        if let leaving { return leaving.filters }
        return sink.source?.isFiltered == true ? sink.topics.map { Array($0.utf8) } : []
    }

    /// The stream's partitions are divided among the sink's.
    package func reads(_ streamPartition: Int) -> Bool {
        streamPartition % sink.partitions == partition
    }

    /// Leaves out the messages that the sink gets from its subscriptions.
    package func limit(_ backlog: StreamBacklog, from cursor: StreamCursor) -> StreamBacklog {
        guard let leaving, leaving.phase == .finishing else { return backlog }
        var most: UInt64 = 0
        for (number, end) in leaving.streamEnds.enumerated() where reads(number) {
            most &+= end - min(cursor.offsets[number], end)
        }
        var limited = most == 0 ? StreamBacklog() : backlog
        limited.lag = min(backlog.lag, most)
        limited.messages = backlog.messages.map { min($0, most) }
        return limited
    }

    /// The stream that the sink reads, if it exists.
    package func stream(in configuration: StoredConfiguration) -> StoredStream? {
        if let leaving { return leaving.stream(of: sink.homeTenant, in: configuration) }
        let record = sink.source.flatMap { configuration.stream($0.stream, in: sink.homeTenant) }?
            .record
        return record?.isDeleted == false ? record : nil
    }
}
