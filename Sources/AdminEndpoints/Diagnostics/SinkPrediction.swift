import APIModel
import Admin
import Base
import MQTT
import NodeAPI
import Policy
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
        let tenant = query.receiver.tenant
        let matching = all.filter { [nil, tenant].contains($0.record.tenant) }.compactMap {
            stored in
            (try? ConnectorDefinition(stored.record).sink).map { (stored: stored, sink: $0) }
        }.filter { $0.sink.topics.contains { matches($0, query.topic) } }
        guard !matching.isEmpty else {
            let text = query.sink.map { "No filter of \($0.record.subject) matches the topic." }
            return text.map { [Finding("noSubscription", .prevents, $0)] } ?? []
        }
        let statuses = try await SinkEndpoint(role: .sink).run(request) {
            try $0.status(of: matching.map(\.stored), tenant: tenant)
        }
        return zip(statuses, matching.map(\.sink)).flatMap { status, sink in
            let number =
                sink.tenant == nil
                ? status.record.partition(ofTenant: tenant)
                : status.record.partition(of: query.topic)
            let partition = status.partitions[number]
            let isHidden = sink.tenant == nil && request.caller.tenant != nil
            let full = sink.source == nil ? fullness(sink, partition, query, isHidden) : []
            guard query.sink != nil else { return full }
            return describe(sink, status, partition, tenant, now: request.wallTime) + full
        }
    }

    private static func matches(_ filter: String, _ topic: [UInt8]) -> Bool {
        let filter = Array(filter.utf8)
        return TopicMatch.matches(filter: filter.span.bytes, topic: topic.span.bytes)
    }

    /// `isHidden` is set if the caller may not learn of the sink.
    private static func fullness(
        _ sink: SinkDefinition, _ partition: ConnectorStatus.Partition, _ query: WhyQuery,
        _ isHidden: Bool
    ) -> [Finding] {
        // Without a size, assume one like those in the queue.
        let usual = partition.queue.bytes / max(partition.queue.messages, 1)
        guard partition.queue.isFull(adding: max(query.payloadBytes, usual)) else { return [] }
        let text =
            isHidden
            ? "The tenant's queue for the platform is full"
            : "The queue of sink '\(sink.name)' is full (queueBytes)"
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
        _ tenant: TenantName, now: WallTime
    ) -> [Finding] {
        let (report, queue) = (partition.report, partition.queue)
        let age = queue.ageSeconds(at: now)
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
            let target = sink.name + (sink.tenant == nil ? " --tenant \(tenant)" : "")
            let bytes = UInt64(clamping: status.deadLetters.bytes)
            let isHeldUp =
                sink.tenant == nil
                && ConnectorDefinition.sink(sink).passesOverTenant(letterBytes: bytes)
            let state =
                isHeldUp
                ? "The tenant's dead letters are full (deadLetters.queueBytes), so its messages "
                    + "wait." : "It has dead letters."
            let text = "\(state) See 'apus ctl sinks dead-letters \(target)'."
            findings.append(Finding("sinkDeadLetters", isHeldUp ? .delays : .none, text))
        }
        return findings
    }
}
