import Base
import Policy

/// The gauges of declared groups, and of the readers of each stream. Confined to one thread.
///
/// Only the gauge of unread queues names clients. `ConsumerLimits` bounds the number of series. A
/// value that is not known has no series, so that it cannot be taken for 0.
package struct ConsumerMetrics {
    private struct Key: Hashable {
        let metric: Int
        let labels: [String]
    }

    /// The rows of Docs/Reference/METRICS.md.
    package static let metrics = definitionMetrics + [unreadMetric]
    private static let definitionMetrics: [ServiceMetric] = [
        (
            "group_backlog_messages",
            "Messages that a declared group has not acknowledged. One node of the cluster reports "
                + "the gauges of groups and readers."
        ),
        ("group_oldest_age_seconds", "Age of the oldest of them."),
        ("group_stuck", "1 if one message or member holds the group up."),
        ("group_member_hung", "1 if that is a connected member which does not acknowledge."),
        ("group_dead_letters", "Its stored dead letters."),
        ("group_letter_queues", "Persistent sessions that hold those dead letters."),
        ("stream_reader_backlog_messages", "The largest backlog among the readers of a stream."),
        (
            "stream_reader_oldest_age_seconds",
            "Age of the oldest message that a reader has not read."
        ),
        (
            "stream_reader_retention_percent",
            "The largest part of the stream's keep that a reader has not read. At 100, it loses "
                + "messages."
        ),
    ].map { ServiceMetric($0, .gauge, labels: ["tenant", "name"], help: $1) }
    private static let firstReaderMetric = 6
    private static let unreadMetric = ServiceMetric(
        "unread_queue_share_percent", .gauge, labels: ["tenant", "kind", "name"],
        help: "How much of its share of the disk an offline session, or a group without an online "
            + "member, has used. Listed from 10 on. At 100, it drops messages.")
    /// Leaves room for the replacement of a character that is cut.
    private static let nameBytesMax = ServiceMetricRegistry.labelValueBytesMax - 3

    private var series: [Key: MetricSeries] = [:]

    package init() {}

    /// Replaces the gauges of the last call.
    package mutating func report(
        groups: [Consumer], readers: [Consumer], unread: [Consumer] = [],
        to registry: ServiceMetricRegistry
    ) {
        var values: [Key: Int] = [:]
        for group in Self.select(groups, limit: ConsumerLimits.measuredGroupsMax) {
            guard let backlog = group.backlog, let name = group.declaredName else { continue }
            let isStuck = group.blocker?.sequence != nil
            let isHung = group.blocker?.code == .unacknowledged
            let row: [Int] = [
                backlog, group.oldestAgeSeconds ?? 0, isStuck ? 1 : 0, isHung ? 1 : 0,
                group.deadLetters ?? 0, group.hasLetterQueue ? 1 : 0,
            ]
            for (metric, value) in row.enumerated() {
                values[Key(metric: metric, labels: [group.id.tenant.text, name])] = value
            }
        }
        for stream in Self.select(Self.worst(readers), limit: ConsumerLimits.measuredStreamsMax) {
            let labels = [stream.id.tenant.text, stream.id.name]
            let row = [stream.backlog, stream.oldestAgeSeconds, stream.retentionPercent]
            for case (let offset, let value?) in row.enumerated() {
                values[Key(metric: Self.firstReaderMetric + offset, labels: labels)] = value
            }
        }
        for queue in Self.select(unread, limit: ConsumerLimits.measuredUnreadMax) {
            let name = String(decoding: queue.id.name.utf8.prefix(Self.nameBytesMax), as: UTF8.self)
            let labels = [queue.id.tenant.text, queue.id.kind.rawValue, name]
            values[Key(metric: Self.definitionMetrics.count, labels: labels)] = queue.sharePercent
        }
        set(values, in: registry)
    }

    private mutating func set(_ values: [Key: Int], in registry: ServiceMetricRegistry) {
        for key in series.keys where values[key] == nil {
            registry.unregister(Self.metrics[key.metric], labels: key.labels)
            series[key] = nil
        }
        for (key, value) in values.sorted(by: { $0.key.metric < $1.key.metric }) {
            let known = series[key]
            guard
                let gauge = known
                    ?? (try? registry.register(Self.metrics[key.metric], labels: key.labels))
            else { continue }
            gauge.add(value - Int(clamping: gauge.value))
            series[key] = gauge
        }
    }

    /// One consumer for each stream, with its name and the largest figures of its readers.
    private static func worst(_ readers: [Consumer]) -> [Consumer] {
        let streams = Dictionary(grouping: readers) {
            Consumer.ID(.reader, $0.id.stream ?? "", in: $0.id.tenant)
        }
        return streams.map { id, readers in
            var stream = Consumer(id)
            let backlogs = readers.filter { $0.blocker?.code != .streamDeleted }.map {
                $0.backlog ?? $0.lag
            }
            stream.backlog = backlogs.contains(nil) ? nil : backlogs.compactMap { $0 }.max()
            stream.oldestAgeSeconds = readers.compactMap { reader in
                reader.backlog == 0 ? 0 : reader.oldestAgeSeconds
            }.max()
            stream.retentionPercent = readers.compactMap(\.retentionPercent).max()
            return stream
        }
    }

    /// Takes each tenant's worst consumer, then each one's second, and so on.
    private static func select(_ consumers: [Consumer], limit: Int) -> [Consumer] {
        var counts: [TenantName: Int] = [:]
        var ranked: [(round: Int, consumer: Consumer)] = []
        for consumer in consumers.sorted(by: { $0.precedes($1) }) {
            counts[consumer.id.tenant, default: 0] += 1
            ranked.append((counts[consumer.id.tenant, default: 0], consumer))
        }
        return ranked.sorted { $0.round < $1.round }.prefix(limit).map { $0.consumer }
    }
}
