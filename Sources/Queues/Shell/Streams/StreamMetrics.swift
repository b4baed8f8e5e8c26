import Base
import NodeServices
import Policy

/// The gauges of all streams. Confined to one thread, and bounded by the number of streams.
package struct StreamMetrics {
    /// The rows of Docs/Reference/METRICS.md.
    package static let metrics = [
        ("stream_messages", "Messages in a stream. One node of the cluster reports these gauges."),
        ("stream_bytes", "Their size."),
        ("stream_oldest_age_seconds", "Age of the oldest of them."),
        ("stream_partitions_unavailable", "Partitions of a stream that do not respond."),
    ].map { ServiceMetric($0, .gauge, labels: ["tenant", "name"], help: $1) }

    private var series: [[String]: [MetricSeries?]] = [:]

    /// Replaces the gauges of the last call.
    mutating func report(_ all: [StreamStatus], to gateway: AdminGateway, at time: WallTime) {
        let registry = gateway.serviceMetrics
        let now = time.milliseconds
        var old = exchange(&series, with: [:])
        for status in all where status.state != .deleting {
            let labels = [status.record.tenant.text, status.record.name]
            let gauges =
                old.removeValue(forKey: labels)
                ?? Self.metrics.map { try? registry.register($0, labels: labels) }
            let silent =
                status.state == .unavailable
                ? status.record.partitions - status.partitions.count : 0
            let values = [
                status.messages, status.bytes, (now - min(status.oldestAt ?? now, now)) / 1_000,
                UInt64(silent),
            ]
            for case (let gauge?, let value) in zip(gauges, values) {
                gauge.add(Int(value) - Int(clamping: gauge.value))
            }
            series[labels] = gauges
        }
        for labels in old.keys {
            for metric in Self.metrics { registry.unregister(metric, labels: labels) }
        }
    }
}
