import APIModel
import Admin
import Base
import MQTT
import NodeAPI
import Queues
import SinkRuntime
import Sinks

/// What `why` says about sinks: the one that it is asked about, or else those that are full and so
/// affect the publisher.
enum SinkPrediction {
    static func findings(_ query: WhyQuery, _ request: AdminRequest) async throws(Problem)
        -> [Finding]
    {
        let all = query.sink.map { [$0] } ?? request.configurationStore.snapshot.connectors
        let matching = all.filter { $0.record.tenant == query.receiver.tenant }.compactMap {
            stored in
            (try? ConnectorDefinition(stored.record).sink).map { (stored: stored, sink: $0) }
        }.filter { $0.sink.topics.contains { matches($0, query.topic) } }
        guard !matching.isEmpty else {
            let text = query.sink.map { "No filter of \($0.record.subject) matches the topic." }
            return text.map { [Finding("noSubscription", .prevents, $0)] } ?? []
        }
        let statuses = try await SinkEndpoint(role: .sink).run(request) {
            try $0.status(of: matching.map(\.stored))
        }
        return zip(statuses, matching.map(\.sink)).flatMap { status, sink in
            let partition = status.partitions[status.record.partition(of: query.topic)]
            let full = sink.source == nil ? fullness(sink, partition, query) : []
            return query.sink == nil ? full : describe(sink, status, partition, request) + full
        }
    }

    private static func matches(_ filter: String, _ topic: [UInt8]) -> Bool {
        let filter = Array(filter.utf8)
        return TopicMatch.matches(filter: filter.span.bytes, topic: topic.span.bytes)
    }

    private static func fullness(
        _ sink: SinkDefinition, _ partition: ConnectorStatus.Partition, _ query: WhyQuery
    ) -> [Finding] {
        // Without a size, assume one like those in the queue.
        let usual = partition.queue.bytes / max(partition.queue.messages, 1)
        guard partition.queue.isFull(adding: max(query.payloadBytes, usual)) else { return [] }
        let text = "The queue of sink '\(sink.name)' is full (queueBytes)"
        guard sink.whenFull == .refuse else {
            return [Finding("sinkFull", .none, text + ", and drops its oldest messages.")]
        }
        return [
            Finding(
                "sinkFull", query.sink == nil ? .none : .mayPrevent,
                text + ". MQTT 5 publishers of this topic get 0x97, and MQTT 3.x publishers wait.")
        ]
    }

    private static func describe(
        _ sink: SinkDefinition, _ status: ConnectorStatus, _ partition: ConnectorStatus.Partition,
        _ request: AdminRequest
    ) -> [Finding] {
        let (report, queue) = (partition.report, partition.queue)
        let age = queue.ageSeconds(at: request.wallTime)
        var text = "Sink '\(sink.name)' matches. The topic's partition is \(report.state)"
        text += partition.owner.map { " on node \($0)." } ?? "."
        if queue.messages > 0 { text += " Its backlog is \(queue.messages), and \(age) s old." }
        if report.state != .running, !report.lastError.isEmpty {
            text += " Last error: \(report.lastError)."
        }
        let effect: Finding.Effect =
            switch report.state {
            case .running: age > 0 ? .delays : .none
            case .paused, .starting, .retrying, .blocked: .delays
            case .unknown: .mayPrevent
            case .deleting: .prevents
            }
        var findings = [Finding("sinkState", effect, text)]
        if sink.condition != nil {
            let text = "The sink has a where condition. Try the message with 'apus ctl sinks test'."
            findings.append(Finding("sinkCondition", .mayPrevent, text))
        }
        if status.deadLetters.messages > 0 {
            let text = "It has dead letters. See 'apus ctl sinks dead-letters \(sink.name)'."
            findings.append(Finding("sinkDeadLetters", .none, text))
        }
        return findings
    }
}
