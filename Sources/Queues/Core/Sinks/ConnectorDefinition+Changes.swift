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
        record.isPaused = old?.isPaused ?? false
        let before = old.flatMap { try? ConnectorDefinition($0).sink }
        let replayed = before?.replaysRetained == true ? before?.topics ?? [] : []
        record.awaitsRetained =
            sink?.replaysRetained == true
            && (old?.awaitsRetained == true || !outline.topics.allSatisfy(replayed.contains))
        return record
    }

    /// The handover of the record that stores this definition. If it replaces an unfinished one,
    /// the queues and the position stay, so the earlier overlap is sent twice and nothing is lost.
    package func handover(replacing old: StoredConnector?, in all: StoredConfiguration)
        -> SinkHandover?
    {
        guard let old, let sink, let before = try? ConnectorDefinition(old).sink,
            before.source?.stream != sink.source?.stream
        else { return old?.handover }
        guard before.source == nil || sink.source == nil else { return nil }
        let reader = SinkPosition(sink.source == nil ? before : sink, partition: 0)
        return reader.stream(in: all).map {
            SinkHandover($0, leavingWith: sink.source == nil ? reader.filters : nil)
        }
    }
}
