import Inbox
import MQTT
import NodeAPI
import Policy
import Sinks

/// Which part of its stream one partition of a sink reads.
package struct SinkPosition: Sendable {
    package let sink: SinkDefinition
    package let partition: Int

    package init(_ sink: SinkDefinition, partition: Int) {
        self.sink = sink
        self.partition = partition
    }

    /// Nil unless the queue is a partition of a sink that exists.
    package init?(of queue: AdminSessionName, in configuration: StoredConfiguration) {
        let name = TopicCoverage.levels(of: queue.clientID).dropFirst().first ?? []
        let stored = configuration.connector(.sink, String(decoding: name, as: UTF8.self))
        guard let record = stored?.record, let partition = record.queues.firstIndex(of: queue),
            let sink = (try? ConnectorDefinition(record))?.sink
        else { return nil }
        self.init(sink, partition: partition)
    }

    /// Empty for all topics.
    package var filters: [[UInt8]] {
        sink.source?.isFiltered == true ? sink.topics.map { Array($0.utf8) } : []
    }

    /// The stream's partitions are divided among the sink's.
    package func reads(_ streamPartition: Int) -> Bool {
        streamPartition % sink.partitions == partition
    }

    /// The stream that the definition names, if it exists.
    package func stream(in configuration: StoredConfiguration) -> StoredStream? {
        let record = sink.source.flatMap { configuration.stream($0.stream, in: sink.tenant) }?
            .record
        return record?.isDeleted == false ? record : nil
    }
}
