import Inbox
import MQTT
import Policy
import Sinks

extension ConnectorDefinition {
    /// The sizes at which a partition and the dead letters drop their oldest; nil if they never do.
    package var droppingBytes: (queue: Int?, letters: Int?) {
        let sizes = [queueLimits, deadLetterLimits].map {
            $0.policy == .dropOldest ? Int(clamping: $0.bytesMax) : nil
        }
        return (sizes[0], sizes[1])
    }

    package func takesAllTopics(of other: ConnectorDefinition) -> Bool {
        TopicCoverage.covers(
            outline.topics.map { Array($0.utf8) }, all: other.outline.topics.map { Array($0.utf8) })
    }

    /// The record that stores this definition. `number` is used if there is no `old` one.
    package func record(replacing old: StoredConnector?, number: UInt64) -> StoredConnector {
        var record = record(number: old?.number ?? number)
        record.idOffset = old?.idOffset ?? 0
        record.earlier = old?.earlier ?? EarlierSelections()
        record.isPaused = old?.isPaused ?? false
        record.isPausedByRestore = old?.isPausedByRestore ?? false
        let before = old.flatMap { try? ConnectorDefinition($0).sink }
        let replayed = before?.replaysRetained == true ? before?.topics ?? [] : []
        record.awaitsRetained =
            sink?.replaysRetained == true
            && (old?.awaitsRetained == true || !outline.topics.allSatisfy(replayed.contains))
        return record
    }

    /// The handover of the record that stores this definition.
    package func handover(replacing old: StoredConnector?, in all: StoredConfiguration)
        -> SinkHandover?
    {
        guard let old, let sink, let before = try? ConnectorDefinition(running: old).sink else {
            return old?.handover
        }
        var unfinished = old.handover
        unfinished?.interimFilters = nil
        guard before.source?.stream != sink.source?.stream else { return unfinished }
        guard before.source == nil || sink.source == nil else { return nil }
        unfinished?.interimFilters = Self.interimFilters(from: before, to: sink, in: all)
        if unfinished?.interimFilters != nil { return unfinished }
        return Self.handover(from: before, to: sink, in: all)
    }

    /// The handover that has waited for the one in `record`.
    package static func handover(after record: StoredConnector, in all: StoredConfiguration)
        throws(QueueError) -> SinkHandover?
    {
        guard record.handover?.interimFilters != nil,
            let before = try ConnectorDefinition(running: record).sink,
            let sink = try ConnectorDefinition(record).sink
        else { return nil }
        var next = handover(from: before, to: sink, in: all)
        if let undone = record.handover, undone.isBeingUndone {
            next?.undoneStarts = undone.streamStarts
            next?.undoneEnds = undone.streamEnds
        }
        return next
    }

    /// The `interimFilters` that `record` needs now. They follow the topics of the stream.
    package static func interimFilters(of record: StoredConnector, in all: StoredConfiguration)
        throws(QueueError) -> [[UInt8]]?
    {
        guard let stored = record.handover?.interimFilters,
            let before = try ConnectorDefinition(running: record).sink,
            let sink = try ConnectorDefinition(record).sink
        else { return nil }
        return interimFilters(from: before, to: sink, in: all) ?? stored
    }

    /// Exactly one of the two definitions has `from`.
    private static func handover(
        from before: SinkDefinition, to sink: SinkDefinition, in all: StoredConfiguration
    ) -> SinkHandover? {
        let reader = SinkPosition(sink.source == nil ? before : sink, partition: 0)
        return reader.stream(in: all).map {
            SinkHandover($0, leavingWith: sink.source == nil ? reader.filters : nil)
        }
    }

    /// The filters of the source of `before` while the change to `sink` waits. Nil if the stream is
    /// missing. A sink that leaves its stream keeps its filters, because it waits only briefly.
    private static func interimFilters(
        from before: SinkDefinition, to sink: SinkDefinition, in all: StoredConfiguration
    ) -> [[UInt8]]? {
        let reader = SinkPosition(sink.source == nil ? before : sink, partition: 0)
        guard let kept = reader.stream(in: all)?.topics.map({ Array($0.utf8) }) else { return nil }
        guard sink.source != nil else { return reader.filters }
        return reader.filters.isEmpty ? kept : TopicCoverage.overlap(reader.filters, kept)
    }
}
