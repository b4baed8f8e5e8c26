import Base
import EventLoops
import Policy

/// Completes the changes of streams and declared groups that their requests have left unfinished,
/// and reports the streams' metrics.
///
/// Its thread starts with the first definition. Only the live store node with the lowest ID acts,
/// but two at once do no harm.
package final class DefinitionSupervisor: Sendable {
    /// The rows of Docs/Reference/METRICS.md.
    package static let metrics = [
        ("stream_messages", "Messages in a stream. One node of the cluster reports these gauges."),
        ("stream_bytes", "Their size."),
        ("stream_oldest_age_seconds", "Age of the oldest of them."),
        ("stream_partitions_unavailable", "Partitions of a stream that do not respond."),
    ].map { ServiceMetric($0, .gauge, labels: ["tenant", "name"], help: $1) }
    private static let interval = Duration.seconds(2)

    private let environment: SinkEnvironment
    private let isRunning = Guarded(false)

    init(_ environment: SinkEnvironment) { self.environment = environment }

    /// Returns false if it must be called again.
    func startIfNeeded() -> Bool {
        !hasDefinitions
            || isRunning.withLock {
                $0 = $0 || DetachedThread.start(name: "apus-streams") { self.run() }
                return $0
            }
    }

    private var hasDefinitions: Bool {
        [.stream, .group].contains { environment.gateway.configuration.snapshot.count(of: $0) > 0 }
    }

    private func run() {
        var groupsDone: UInt64 = 0
        var series: [[String]: [MetricSeries?]] = [:]
        while !environment.isStopping {
            report((try? review(NodeChannel(environment.gateway), &groupsDone)) ?? [], &series)
            ThreadPause.wait(for: Self.interval)
        }
    }

    /// All groups up to the revision `groupsDone` are in force.
    private func review(_ channel: NodeChannel, _ groupsDone: inout UInt64) throws(SinkError)
        -> [StreamStatus]
    {
        guard hasDefinitions,
            try channel.nodes().filter({ $0.state == .up && $0.role.storesData }).map(\.node).min()
                == channel.address.node
        else { return [] }
        if channel.configuration.snapshot.groups().contains(where: { $0.revision > groupsDone }) {
            let groups = try channel.currentConfiguration().groups().filter {
                $0.revision > groupsDone
            }
            let open = groups.filter {
                !GroupAdministration.reconcile($0.record, revision: $0.revision, channel)
            }
            groupsDone =
                open.map { $0.revision - 1 }.min() ?? groups.map(\.revision).max() ?? groupsDone
        }
        let all = StreamAdministration(channel: channel).status(
            of: channel.configuration.snapshot.streams())
        for status in all where status.state == .changing || status.state == .deleting {
            // A replica that is being rebuilt passes through definitions that are long gone.
            let current = try channel.currentConfiguration().stream(
                status.record.name, in: status.record.tenant)
            if let current {
                _ = StreamPartitions(current.record, channel).reconcile(revision: current.revision)
            }
        }
        return all.filter { $0.state != .deleting }
    }

    private func report(_ all: [StreamStatus], _ series: inout [[String]: [MetricSeries?]]) {
        let (registry, now) = (
            environment.gateway.serviceMetrics, environment.node.wallTime().milliseconds
        )
        var old = exchange(&series, with: [:])
        for status in all {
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
