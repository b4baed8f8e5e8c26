import APIModel
import Admin
import Base
import NodeAPI
import Policy

/// Endpoints for a tenant's traffic and its use of quotas, in the whole cluster.
enum UsageEndpoint {
    /// A sample is current for this many intervals, so that a late one leaves no gap.
    private static let recentIntervals: UInt64 = 3

    /// The others are stored, so every node counts those of the whole cluster.
    private static let nodeResources: [ResourceType] = [
        .totalConnections, .totalSessionMemoryBytes, .totalTransientSubscriptions,
    ]

    /// How often a list asks the workers, if a purge begins or ends between their responses.
    private static let listAttemptsMax = 3

    static let routes = [
        Route("GET /api/v1/usage?limit&cursor", .viewer, .cluster, list),
        Route("GET /api/v1/tenants/{name}/usage", .viewer, .tenant, usage),
        Route("GET /api/v1/tenants/{name}/history?since", .viewer, .tenant, history),
    ]

    /// A page has the rows of all nodes for at most `limit` tenants.
    static func list(_ request: AdminRequest) async throws(Problem) -> Output<
        ClusterPage<UsageRowBody>
    > {
        let (limit, cursor) = (try request.limit(), try PageCursor(request.query("cursor")))
        let start = Array(cursor.inner.prefix(TenantName.maximumByteCount)).text
        let (pages, responses) = try await pages(from: start, limit: limit + 1, request.client)
        let names = Set(pages.values.flatMap(\.rows).map(\.tenant)).sorted()
        let next = names.dropFirst(limit).first
        let rows = pages.flatMap { node, page in
            page.rows.filter { row in next.map { row.tenant < $0 } ?? true }.map {
                UsageRowBody($0, since: page.since($0), origin: responses.origin(node))
            }
        }
        let sorted = rows.sorted {
            ($0.tenant, $0.origin.fields.node) < ($1.tenant, $1.origin.fields.node)
        }
        let nextCursor = next.map { PageCursor(inner: $0.bytes).text }
        return .json(ClusterPage(sorted, cursor: nextCursor, gaps: responses.gaps))
    }

    /// Leaves a node out unless all its workers have responded, because a partial sum would fall.
    private static func pages(
        from start: String, limit: Int, _ client: AdminClient
    ) async throws(Problem) -> ([NodeID: UsagePage], ClusterResponses) {
        var responses = ClusterResponses()
        var pages: [NodeID: UsagePage] = [:]
        var mixed: Set<UInt64> = []
        for _ in 0..<listAttemptsMax {
            responses = try await client.askEveryWorker(
                .usagePage(from: start, limit: limit), skipping: responses.unreachable)
            var parts: [NodeID: [UsagePage]] = [:]
            for case (let node, .usagePage(let page)) in responses.outcomes
            where !responses.unreachable.contains(node.rawValue) {
                parts[node, default: []].append(page)
            }
            pages.merge(parts.compactMapValues(UsagePage.init(merging:))) { $1 }
            mixed = Set(parts.keys.filter { pages[$0] == nil }.map(\.rawValue))
            if mixed.isEmpty { break }
        }
        responses.unreachable.formUnion(mixed)
        return (pages, responses)
    }

    static func usage(_ request: AdminRequest) async throws(Problem) -> Output<TenantUsageBody> {
        let name = try request.tenant(named: request.parameters[0])
        var responses = try await request.client.askEveryWorker(.tenantMetrics(name))
        let samples = try await request.client.askEveryNode(
            .tenantHistory(name, from: recentTime(request)))
        responses.addMissingNodes(of: samples)
        var total = MetricsSnapshot.Tenant(name: name.text)
        // Every worker reports the gauges of its whole node.
        var nodes: [NodeID: MetricsSnapshot.Tenant] = [:]
        for case (let node, .tenantMetrics(let part)) in responses.outcomes {
            total.add(part)
            nodes[node] = part
        }
        let settings = request.configurationStore.tenants.settings(for: name)
        let records = TenantUsageBody.Quota(
            "TotalStoredRecordBytes",
            used: UInt64(try request.storedConfiguration().memoryBytes(of: name)),
            limit: UInt64(settings.totalStoredRecordBytes))
        let streams = try request.storedConfiguration().streams(in: .only(name)).map(\.record)
        let reserved = TenantUsageBody.Quota(
            "TotalStreamBytes",
            used: streams.reduce(0) { $0 + UInt64($1.isDeleted ? 0 : $1.bytes) },
            limit: UInt64(settings.totalStreamBytes))
        let body = TenantUsageBody(
            total, connections: nodes.values.reduce(0) { $0 &+ $1.connections },
            rates: TenantSample(of: name, in: samples.newestEntries),
            quotas: fullest(nodes.values.flatMap(\.quotas)) + [records, reserved],
            gaps: responses.gaps)
        return .json(body)
    }

    static func history(_ request: AdminRequest) async throws(Problem) -> Output<
        HistoryBody<TenantSampleBody>
    > {
        let name = try request.tenant(named: request.parameters[0])
        return try await MonitorEndpoint.history({ .tenantHistory(name, from: $0) }, request) {
            TenantSampleBody(TenantSample(of: name, in: $1), at: $0)
        }
    }

    /// Samples from before this time do not count as current.
    static func recentTime(_ request: AdminRequest) -> UInt64 {
        let now = request.wallTime.milliseconds
        return now - min(now, recentIntervals * MonitorLimits.sampleMilliseconds)
    }

    /// Each node enforces a quota by its own count, so the node that is nearest to it matters.
    private static func fullest(_ quotas: [MetricsSnapshot.Quota]) -> [TenantUsageBody.Quota] {
        func rank(_ quota: MetricsSnapshot.Quota) -> (Double, UInt64) {
            (quota.limit == 0 ? -1 : Double(quota.used) / Double(quota.limit), quota.used)
        }
        return ResourceType.allCases.compactMap { resource in
            quotas.filter { $0.resource == resource }.max { rank($0) < rank($1) }
                .map {
                    TenantUsageBody.Quota(
                        resource.name, used: $0.used, limit: $0.limit,
                        isOfNode: nodeResources.contains(resource))
                }
        }
    }

}
