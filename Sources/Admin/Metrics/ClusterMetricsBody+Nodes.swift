import APIModel
import Base
import KV
import NodeAPI
import Policy

extension ClusterMetricsBody {
    /// The metrics in `MetricValues.values`, by name.
    private typealias Names = [String: MetricID]

    private static func values(_ metrics: NodeMetrics, _ names: Names, value: (MetricID) -> UInt64)
        -> MetricValues
    {
        var part = MetricValues()
        part.values = names.mapValues(value)
        for (number, count) in metrics.drops {
            if let reason = DropReason(rawValue: number) {
                part.drops[reason.name, default: 0] &+= count
            }
        }
        for id in LatencyID.allCases {
            part.latency["\(id)"] = LatencyHistogramBody(metrics[latency: id])
        }
        return part
    }

    /// `metrics` has an element for each member, which is nil if the node did not respond.
    init(members: [AdminNode], metrics: [NodeMetrics?], services: ServiceMetricRegistry) {
        var names = Names()
        for row in MetricTable.rows where row.family.labels.isEmpty {
            names[row.family.name] = row.metric
        }
        for (slot, reading) in services.slots { names[reading.metric.name] = MetricID(slot) }
        self.init(total: Self.total(of: metrics.compactMap { $0 }, names), at: .current)
        for (member, metrics) in zip(members, metrics) {
            guard let metrics else {
                silent.append(member.node.rawValue)
                continue
            }
            let part = Self.values(metrics, names) { metrics[$0] }
            nodes.append(
                Node(
                    node: member.node.rawValue, epoch: member.epoch.rawValue, metrics: Inline(part))
            )
        }
    }

    private static func total(of nodes: [NodeMetrics], _ names: Names) -> MetricValues {
        let all = NodeMetrics(loops: nodes.flatMap(\.loops))
        let replicas = all.replicas
        return values(all, names) { metric in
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
