import Admin
import Base
import NodeAPI
import Policy

extension AdminClient {
    /// Takes a sample of all tenants on each node now. Those in the nodes' journals are averages
    /// over ten seconds, which show a surge late. Adds silent nodes to `responses`.
    func measureTenants(for seconds: Int, _ responses: inout ClusterResponses) async throws(Problem)
        -> [JournalEntry]
    {
        let members = try await nodes().filter { $0.isReachable && !$0.isJoining }.map(\.node)
        let before = try await readings(of: members)
        await pause(.seconds(seconds))
        var entries: [JournalEntry] = []
        for (node, (first, last)) in zip(members, zip(before, try await readings(of: members))) {
            guard let first, let last else {
                responses.unreachable.insert(node.rawValue)
                continue
            }
            let elapsed = Double(last.time.nanoseconds(since: first.time)) / 1e9
            let table = TenantSample.table(from: first.metrics, to: last.metrics, seconds: elapsed)
            entries.append(TenantSample.entry(table, at: 0))
        }
        return entries
    }

    private func readings(of nodes: [NodeID]) async throws(Problem) -> [(
        metrics: NodeMetrics, time: Instant
    )?] {
        try await map(nodes) { node throws(Problem) in
            try await MetricsEndpoint.collect(from: node, self).map { ($0, .current) }
        }
    }
}
