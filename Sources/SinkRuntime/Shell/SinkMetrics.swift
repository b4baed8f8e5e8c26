import Policy

/// The metrics of one sink or source on one node. Gauges cover the partitions that the node owns.
/// Confined to the supervisor, which sets them about once a second.
package struct SinkMetrics {
    /// The values of all series.
    struct Values {
        var (owned, failing, backlog, backlogBytes, ageSeconds, deadLetters) = (0, 0, 0, 0, 0, 0)
        var queues = 0
        /// In the order of `outcomes`.
        var messages: [Int] = []
    }

    /// The rows of Docs/Reference/METRICS.md.
    package static let all = gauges + [messages]

    private static let labels = ["tenant", "role", "name"]
    private static let outcomes = ["delivered", "retried", "deadLettered", "filtered", "dropped"]
    private static let gauges = [
        ("sink_partitions", "Partitions of a sink or source that this node owns."),
        ("sink_partitions_failing", "Those of them that are retrying or blocked."),
        ("sink_backlog_messages", "Messages in their queues, and unread ones in their streams."),
        ("sink_backlog_bytes", "Bytes in their queues."),
        ("sink_oldest_age_seconds", "Age of the oldest message in their queues."),
        ("sink_dead_letters", "Stored dead letters, on the owner of the first partition."),
        ("sink_queues", "Persistent sessions that hold those partitions and dead letters."),
    ].map { ServiceMetric($0, .gauge, labels: labels, help: $1) }
    private static let messages = ServiceMetric(
        "sink_messages_total", .counter, labels: labels + ["outcome"],
        help: "Messages of a sink or source: delivered, retried, deadLettered, filtered, dropped.")

    private let registry: ServiceMetricRegistry
    private let names: [(metric: ServiceMetric, labels: [String])]
    /// Nil where the registry is full. The sink runs anyway.
    private let series: [MetricSeries?]

    init(_ record: StoredConnector, in registry: ServiceMetricRegistry) {
        let labels = [record.tenantText, record.role.rawValue, record.name]
        self.registry = registry
        names =
            Self.gauges.map { ($0, labels) } + Self.outcomes.map { (Self.messages, labels + [$0]) }
        series = names.map { try? registry.register($0.metric, labels: $0.labels) }
    }

    func set(_ new: Values) {
        let gauges = [
            new.owned, new.failing, new.backlog, new.backlogBytes, new.ageSeconds, new.deadLetters,
            new.queues,
        ]
        for case (let series?, let value) in zip(series, gauges + new.messages) {
            series.add(value - Int(clamping: series.value))
        }
    }

    func unregister() {
        for name in names { registry.unregister(name.metric, labels: name.labels) }
    }
}
