import Admin
import Base
import Policy

/// The tenants that have a connection, a persistent session or a retained message on any node.
struct ActiveTenants {
    /// What one tenant has.
    struct Usage {
        var connections = 0
        /// The nodes that have connections of the tenant.
        var nodes: [NodeID] = []
        var hasPersistentSessions = false
    }

    let responses: ClusterResponses
    /// Complete for the first `limit` names.
    private(set) var usage: [TenantName: Usage] = [:]

    init(from start: String, limit: Int, _ client: AdminClient) async throws(Problem) {
        responses = try await client.askEveryNode(.usage(from: start, limit: limit))
        for case (let node, .usage(let parts)) in responses.outcomes {
            for part in parts {
                var sum = usage[part.tenant] ?? Usage()
                sum.connections += part.connections
                if part.connections > 0 { sum.nodes.append(node) }
                if part.hasPersistentSessions { sum.hasPersistentSessions = true }
                usage[part.tenant] = sum
            }
        }
    }
}
