import APIModel
import Base
import NodeAPI
import Policy

/// Serves this node's metrics in the Prometheus text format, and the cluster's as JSON.
package enum MetricsEndpoint {
    package static let routes = [
        Route("GET /metrics", .viewer, .cluster, metrics).ignoringQuery,
        Route("GET /api/v1/cluster/metrics", .viewer, .cluster, cluster),
    ]

    static let contentType = "text/plain; version=0.0.4; charset=utf-8"

    static func metrics(_ request: AdminRequest) async throws(Problem) -> Output<String> {
        var snapshots: [MetricsSnapshot] = []
        var silent = 0
        for (address, response) in await request.client.queryAll(.snapshot) {
            var reported: MetricsSnapshot?
            if case .snapshot(let fresh) = response { reported = fresh } else { silent += 1 }
            if let last = request.admin.snapshot(of: address.worker, reported: reported) {
                snapshots.append(last)
            }
        }
        let node = NodeMetrics(loops: snapshots)
        var page = MetricsPage()
        page.addProcess(request.admin, silentLoops: silent, connections: node[.connectionsOpen])
        page.addLoops(node)
        page.addServices(request.client.adminGateway.serviceMetrics)
        page.addListeners(node)
        page.addRanges(node)
        let tenants = request.admin.tenantLabels.limit(node.tenants)
        page.addTenants(tenants, unused: unusedTenants(besides: tenants, request))
        page.addTopics(node.topics)
        return .bytes(Array(page.text.utf8), contentType: contentType)
    }

    /// The configured tenants that no loop has served, as far as labels are left.
    private static func unusedTenants(
        besides listed: [MetricsSnapshot.Tenant], _ request: AdminRequest
    ) -> [String] {
        let names = Set(listed.map(\.name))
        guard !names.contains("") else { return [] }
        let table = request.configurationStore.tenants.snapshot
        let unused = table.names.filter { !names.contains($0.text) && !table.isDeleted($0) }
        return unused.prefix(max(NodeRequestLimits.tenantsInMetrics - names.count, 0)).map(\.text)
    }

    static func cluster(_ request: AdminRequest) async throws(Problem) -> Output<ClusterMetricsBody>
    {
        let client = request.client
        let members = try await client.nodes()
        let metrics = try await client.map(members) { member throws(Problem) in
            member.isReachable ? try await collect(from: member.node, client) : nil
        }
        let services = client.adminGateway.serviceMetrics
        return .json(ClusterMetricsBody(members: members, metrics: metrics, services: services))
    }

    /// Returns nil unless every loop of the node responds, because a partial sum would look like a
    /// restart. The first loop says how many there are.
    package static func collect(
        from node: NodeID, _ client: AdminClient
    ) async throws(Problem) -> NodeMetrics? {
        @Sendable func snapshot(of loop: UInt16) async -> MetricsSnapshot? {
            let address = WorkerAddress(node: node, worker: WorkerIndex(loop))
            let response = await client.ask(.snapshot, .address(address), within: client.healthTime)
            guard case .snapshot(let snapshot) = response else { return nil }
            return snapshot
        }
        guard let first = await snapshot(of: 0) else { return nil }
        let count = max(UInt16(clamping: first[.loops]), 1)
        let others = try await client.map(Array(1..<count)) { await snapshot(of: $0) }
        return others.contains(nil) ? nil : NodeMetrics(loops: [first] + others.compactMap { $0 })
    }
}
