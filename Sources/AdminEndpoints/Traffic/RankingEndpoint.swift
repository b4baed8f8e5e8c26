import APIModel
import Admin
import Base
import NodeAPI
import Queues

/// The endpoint that lists the clients with the most traffic in the whole cluster.
///
/// Each round scans one part of every worker's connections, and keeps only the best so far.
enum RankingEndpoint {
    static let routes = [
        Route("GET /api/v1/traffic?tenant&allTenants&limit&sort&rate", .viewer, .tenant, list)
    ]

    static func list(_ request: AdminRequest) async throws(Problem) -> Output<
        ClusterList<RankedClientBody>
    > {
        let isByConnects = request.query("sort") == "connects"
        let counter = isByConnects ? nil : try request.counter(or: "connects")
        let tenant = try request.wantsAllTenants() ? nil : try request.tenant()
        let query = RankingQuery(
            tenant: tenant, counter: counter ?? .messagesIn, limit: try request.limit())
        let isByRate = try request.flag("rate") == true
        var ranking = ClientRanking(by: counter, isByRate: isByRate, limit: query.limit)
        var responses = ClusterResponses()
        if !isByConnects {
            responses =
                isByRate
                ? try await addRates(query, request.client, to: &ranking)
                : try await addTotals(query, request.client, to: &ranking)
        }
        let closed = try await request.client.askEveryWorker(
            .recentClients(tenant), skipping: responses.unreachable)
        responses.addMissingNodes(of: closed)
        var recent: [(node: NodeID, recent: RecentClient)] = []
        for case (let node, .recentClients(let clients)) in closed.outcomes {
            recent += clients.map { (node, $0) }
        }
        ranking.addClosed(recent)
        return responses.list(ranking.bodies)
    }

    private static func addTotals(
        _ query: RankingQuery, _ client: AdminClient, to ranking: inout ClientRanking
    ) async throws(Problem) -> ClusterResponses {
        var found = ranking
        defer { ranking = found }
        return try await client.scanSessionTables { cell in
            var next = query
            (next.cell, next.minimum) = (cell, found.minimum)
            return .ranking(next)
        } visit: { node, outcome throws(Problem) in
            if case .ranking(let page) = outcome { found.addOpen(page, on: node) }
        }
    }

    /// Scans twice; see `TrafficBaseline`.
    private static func addRates(
        _ query: RankingQuery, _ client: AdminClient, to ranking: inout ClientRanking
    ) async throws(Problem) -> ClusterResponses {
        let memory = BaselineMemory()
        defer { withExtendedLifetime(memory) {} }
        var parts: [(address: WorkerAddress, request: DiagnosticRequest)] = []
        var responses = try await client.scanSessionTables { cell in
            var next = query
            next.cell = cell
            return .baseline(next)
        } visit: { node, outcome throws(Problem) in
            guard case .baseline(let baseline) = outcome else { return }
            try memory.take(baseline.byteCount)
            let address = WorkerAddress(node: node, worker: baseline.worker)
            parts.append((address, .rates(query, since: baseline)))
        }
        await client.pause(ConsumerLimits.rateWindow)
        for start in stride(from: 0, to: parts.count, by: DataLimits.concurrency) {
            let batch = Array(parts[start...].prefix(DataLimits.concurrency))
            try await client.askEach(batch, &responses)
            for case (let node, .rates(let page, let rates)) in exchange(
                &responses.outcomes, with: [])
            {
                ranking.addOpen(page, rates: rates, on: node)
            }
        }
        return responses
    }
}

extension AdminRequest {
    /// The parameter `sort`. `other` is a further value that the caller has handled.
    func counter(or other: String? = nil) throws(Problem) -> Traffic.Counter {
        let sort = query("sort") ?? "messagesIn"
        guard let counter = Traffic.Counter.allCases.first(where: { "\($0)" == sort }) else {
            let names = Traffic.Counter.allCases.map { "\($0)" } + [other].compactMap { $0 }
            throw .badRequest(
                "queryInvalid", "'sort' must be one of " + names.joined(separator: ", "))
        }
        return counter
    }
}
