import Admin
import Base
import NodeAPI
import Policy

/// The names of the listeners for clients that are open on the nodes that have responded.
struct ClusterListeners {
    let names: Set<String>

    /// Asks every node, or only `node`.
    init(_ client: AdminClient, only node: NodeID? = nil) async throws(Problem) {
        let responses = try await client.askEveryNode(.journal(.configuration, from: 0), only: node)
        names = Set(responses.journals.flatMap { RunningOptions.clientListeners(in: $0.entries) })
    }

    /// An alert for each listener that `MountPoints` names and that no node has.
    static func alerts(_ table: TenantTable, _ client: AdminClient) async throws(Problem)
        -> [(Alert, NodeID?)]
    {
        let tenants: [TenantName?] = [nil] + table.namesWithMountPoints.map { $0 }
        var doubtful = tenants.map { ($0, MountedListeners(table.mountPoints(of: $0))) }
        var known: Set<String> = []
        doubtful.removeAll { $0.1.unknown(among: known).isEmpty }
        // The console asks often, and this node usually has every listener.
        for node in [client.adminGateway.node, nil] where !doubtful.isEmpty {
            known = try await Self(client, only: node).names
            doubtful.removeAll { $0.1.unknown(among: known).isEmpty }
        }
        guard !known.isEmpty else { return [] }
        let alerts = doubtful.prefix(MonitorLimits.alertsPerName).flatMap { tenant, listeners in
            listeners.unknown(among: known).map { alert(about: $0, of: tenant, known: known) }
        }
        return alerts.prefix(MonitorLimits.alertsPerName).map { ($0, nil) }
    }

    private static func alert(about listener: String, of tenant: TenantName?, known: Set<String>)
        -> Alert
    {
        let owner = tenant.map { "tenant '\($0)'" } ?? "tenantDefaults"
        return Alert(
            "MountedListenerUnknown",
            "MountPoints of \(owner) names the listener '\(listener)', which no node has open.",
            "Correct the name, or open the listener. Until then, that condition confines no "
                + "client. The listeners are \(known.sorted().joined(separator: ", ")).",
            tenant: tenant?.text ?? "")
    }
}
