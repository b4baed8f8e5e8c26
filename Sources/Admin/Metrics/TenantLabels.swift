import Base
import NodeAPI

/// Limits the values of the `tenant` label to `NodeRequestLimits.tenantsInMetrics` on the whole
/// node. A tenant keeps its label until it has no connection and a connected tenant needs one.
///
/// Shared by the HTTP threads.
final class TenantLabels: Sendable {
    private let names = Guarded<Set<String>>([])
    /// The last sum of the tenants without a label.
    private let reported = Guarded(MetricsSnapshot.Tenant(name: ""))

    /// Sums the tenants without a label under the empty name.
    func limit(_ tenants: [MetricsSnapshot.Tenant]) -> [MetricsSnapshot.Tenant] {
        let labelled = names.withLock { names in
            let ranked = tenants.filter { !$0.name.isEmpty }.map {
                (
                    rank: ($0.connections > 0 ? 0 : 2) + (names.contains($0.name) ? 0 : 1),
                    name: $0.name
                )
            }
            names = Set(ranked.sorted(by: <).prefix(NodeRequestLimits.tenantsInMetrics).map(\.name))
            return names
        }
        let listed = tenants.filter { labelled.contains($0.name) }
        guard listed.count < tenants.count else { return listed }
        var others = MetricsSnapshot.Tenant(name: "")
        for tenant in tenants where !labelled.contains(tenant.name) { others.add(tenant) }
        // A tenant that gets a label takes its counts out of the sum, but a counter must not fall.
        reported.withLock { last in
            others.events.merge(last.events, uniquingKeysWith: max)
            others.drops.merge(last.drops, uniquingKeysWith: max)
            others.bytesIn = max(others.bytesIn, last.bytesIn)
            others.bytesOut = max(others.bytesOut, last.bytesOut)
            last = others
        }
        return [others] + listed
    }
}
