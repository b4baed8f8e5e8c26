import APIModel
import Base
import KV
import NodeAPI

/// The metrics of one node, merged from the snapshots of its loops.
package struct NodeMetrics: Sendable {
    private static let common = Set(MetricTable.rows.filter { $0.kind == .common }.map(\.metric))

    package let loops: [MetricsSnapshot]

    package init(loops: [MetricsSnapshot]) { self.loops = loops }

    package subscript(metric: MetricID) -> UInt64 {
        let values = loops.map { $0[metric] }
        return Self.common.contains(metric) ? values.max() ?? 0 : values.reduce(0, &+)
    }

    package subscript(latency id: LatencyID) -> LatencyHistogram {
        loops.reduce(into: LatencyHistogram()) { $0.merge($1[latency: id]) }
    }

    /// The dropped messages of all tenants, by the number of their reason.
    package var drops: [UInt8: UInt64] {
        Dictionary(loops.flatMap(\.tenants).flatMap(\.drops).map { ($0, $1) }, uniquingKeysWith: &+)
    }

    /// Sorted by name.
    package var tenants: [MetricsSnapshot.Tenant] {
        var tenants: [String: MetricsSnapshot.Tenant] = [:]
        for tenant in loops.flatMap(\.tenants) {
            var merged = tenants[tenant.name] ?? MetricsSnapshot.Tenant(name: tenant.name)
            // Every loop reports the gauges of the whole node, so they are not summed.
            let connections = max(merged.connections, tenant.connections)
            merged.add(tenant)
            merged.connections = connections
            merged.quotas = tenant.quotas
            for gauge in MetricsSnapshot.Tenant.gauges {
                merged[keyPath: gauge] = tenant[keyPath: gauge]
            }
            tenants[tenant.name] = merged
        }
        return tenants.values.sorted { $0.name < $1.name }
    }

    /// Sorted by tenant and name.
    package var topics: [MetricsSnapshot.Topic] {
        let pairs = loops.flatMap(\.topics).map { ([$0.tenant, $0.name], $0) }
        let merged = Dictionary(pairs) { first, second in
            var sum = first
            sum.traffic.add(second.traffic)
            return sum
        }
        return merged.values.sorted { ($0.tenant, $0.name) < ($1.tenant, $1.name) }
    }

    /// Sorted by name.
    package var listeners: [MetricsSnapshot.Listener] {
        let pairs = loops.flatMap(\.listeners).map { ($0.name, $0) }
        let merged = Dictionary(pairs) { first, second in
            var sum = first
            sum.connections &+= second.connections
            sum.bytesIn &+= second.bytesIn
            sum.bytesOut &+= second.bytesOut
            return sum
        }
        return merged.values.sorted { $0.name < $1.name }
    }

    /// One replica for each range, sorted: the one that has applied the most. A node may report two
    /// while a replica moves between its loops.
    package var replicas: [MetricsSnapshot.Replica] {
        let pairs = loops.flatMap(\.replicas).map { ($0.range, $0) }
        let newest = Dictionary(pairs) { $0.logIndex >= $1.logIndex ? $0 : $1 }
        return newest.values.sorted { $0.range < $1.range }
    }
}
