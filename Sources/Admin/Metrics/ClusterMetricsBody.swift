import Base
import FoundationEssentials
import KV
import NodeAPI
import Policy

/// The response of `GET /api/v1/cluster/metrics`.
struct ClusterMetricsBody: Encodable {
    /// The metrics in `Part.values`, by name.
    private typealias Names = [String: MetricID]

    private struct Histogram: Encodable {
        let count: UInt64
        let sum: Double
        let buckets: [UInt64]
    }

    /// The metrics of one node, or the totals, which have no `node` and `epoch`.
    private struct Part: Encodable {
        var node: UInt64?
        var epoch: UInt64?
        var values: [String: UInt64] = [:]
        var drops: [String: UInt64] = [:]
        var latency: [String: Histogram] = [:]

        init(_ metrics: NodeMetrics, _ names: Names, value: (MetricID) -> UInt64) {
            values = names.mapValues(value)
            for (number, count) in metrics.drops {
                if let reason = DropReason(rawValue: number) {
                    drops[reason.name, default: 0] &+= count
                }
            }
            for id in LatencyID.allCases {
                let histogram = metrics[latency: id]
                latency["\(id)"] = Histogram(
                    count: histogram.count, sum: histogram.seconds, buckets: histogram.buckets)
            }
        }
    }

    private let time = Int(Date().timeIntervalSince1970 * 1_000)
    private let latencyBounds = LatencyHistogram.bounds
    private let total: Part
    private var nodes: [Part] = []
    private var silent: [UInt64] = []

    /// `metrics` has an element for each member, which is nil if the node did not respond.
    init(members: [AdminNode], metrics: [NodeMetrics?], services: ServiceMetricRegistry) {
        var names = Names()
        for row in MetricTable.rows where row.family.labels.isEmpty {
            names[row.family.name] = row.metric
        }
        for (slot, reading) in services.slots { names[reading.metric.name] = MetricID(slot) }
        total = Self.total(of: metrics.compactMap { $0 }, names)
        for (member, metrics) in zip(members, metrics) {
            guard let metrics else {
                silent.append(member.node.rawValue)
                continue
            }
            var part = Part(metrics, names) { metrics[$0] }
            part.node = member.node.rawValue
            part.epoch = member.epoch.rawValue
            nodes.append(part)
        }
    }

    private static func total(of nodes: [NodeMetrics], _ names: Names) -> Part {
        let all = NodeMetrics(loops: nodes.flatMap(\.loops))
        let replicas = all.replicas
        return Part(all, names) { metric in
            if MetricTable.replicated.contains(metric) {
                return replicas.reduce(0) { $0 &+ $1[metric] }
            }
            // Each node has its own view of the cluster. Report the worst.
            let values = nodes.map { $0[metric] }
            if metric == .toleratedFailures { return values.min() ?? 0 }
            let views: [MetricID] = [
                .rangesWithoutLeader, .nodes, .nodesUnreachable, .zones, .zonesNeeded,
            ]
            return views.contains(metric) ? values.max() ?? 0 : values.reduce(0, &+)
        }
    }
}
