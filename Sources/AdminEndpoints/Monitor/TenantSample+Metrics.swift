import Admin
import NodeAPI

/// Takes the tenants' samples from the metrics, and shows them.
extension TenantSample {
    /// Compares loop by loop, because each reports only `NodeRequestLimits.tenantsInMetrics`.
    static func table(from before: NodeMetrics, to after: NodeMetrics, seconds: Double) -> [String:
        TenantSample]
    {
        var table: [String: TenantSample] = [:]
        for loop in after.loops {
            guard let earlier = before.loops.first(where: { $0.worker == loop.worker }) else {
                continue
            }
            let known = Dictionary(earlier.tenants.map { ($0.name, $0) }) { $1 }
            for tenant in loop.tenants where !tenant.name.isEmpty {
                // A tenant that was aggregated has not started from 0.
                let old =
                    known[tenant.name] ?? (earlier.aggregatedTenants > 0 ? tenant : .init(name: ""))
                var sample = table[tenant.name] ?? TenantSample()
                for (index, (from, to)) in zip(counts(old), counts(tenant)).enumerated() {
                    sample.rates[index] &+= MetricsSample.rate(from, to, seconds: seconds)
                }
                sample.connections = tenant.connections
                table[tenant.name] = sample
            }
        }
        return table
    }

    private static func counts(_ tenant: MetricsSnapshot.Tenant) -> [UInt64] {
        let traffic = tenant.traffic
        return Traffic.Counter.allCases.map { traffic[$0] } + [tenant.dropCount]
    }

}
