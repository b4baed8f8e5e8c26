import Base
import NodeAPI

/// Limits the values of the `tenant` label to `NodeRequestLimits.tenantsInMetrics` on the whole
/// node. A tenant that has a label keeps it, so that no counter falls.
///
/// Shared by the HTTP threads.
final class TenantLabels: Sendable {
    private let names = Guarded<Set<String>>([])

    /// Sums the tenants without a label under the empty name.
    func limit(_ tenants: [MetricsSnapshot.Tenant]) -> [MetricsSnapshot.Tenant] {
        let labelled = names.withLock { names in
            for tenant in tenants where names.count < NodeRequestLimits.tenantsInMetrics {
                if !tenant.name.isEmpty { names.insert(tenant.name) }
            }
            return names
        }
        let listed = tenants.filter { labelled.contains($0.name) }
        guard listed.count < tenants.count else { return listed }
        var others = MetricsSnapshot.Tenant(name: "")
        for tenant in tenants where !labelled.contains(tenant.name) { others.add(tenant) }
        return [others] + listed
    }
}
