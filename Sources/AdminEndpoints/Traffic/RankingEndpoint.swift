import APIModel
import Admin
import Base
import NodeAPI
import Queues

/// The endpoint that lists the connections with the most traffic in the whole cluster.
///
/// Each round scans one part of every worker's connections, and keeps only the best so far.
enum RankingEndpoint {
    static let routes = [
        Route("GET /api/v1/traffic?tenant&allTenants&limit&sort&rate", .viewer, .tenant, list)
    ]

    /// `rate` is in thousandths per second, and nil in a ranking by totals.
    private typealias Entry = (node: NodeID, client: RankingPage.Client, rate: UInt64?)

    static func list(_ request: AdminRequest) async throws(Problem) -> Output<
        ClusterList<RankedClientBody>
    > {
        let query = try query(request)
        if try request.flag("rate") == true { return try await byRate(query, request.client) }
        var best: [Entry] = []
        let responses = try await request.client.scanSessionTables { cell in
            var next = query
            next.cell = cell
            if best.count == query.limit, let last = best.last {
                next.minimum = last.client.traffic[query.counter] &+ 1
            }
            return .ranking(next)
        } visit: { node, outcome throws(Problem) in
            guard case .ranking(let page) = outcome else { return }
            let entries: [Entry] = page.clients.map { (node, $0, nil) }
            best = top(best + entries, query)
        }
        return responses.list(best.map { RankedClientBody($0.client, on: $0.node, rate: $0.rate) })
    }

    /// Scans twice; see `TrafficBaseline`.
    private static func byRate(_ query: RankingQuery, _ client: AdminClient)
        async throws(Problem) -> Output<ClusterList<RankedClientBody>>
    {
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
        var best: [Entry] = []
        for start in stride(from: 0, to: parts.count, by: DataLimits.concurrency) {
            let batch = Array(parts[start...].prefix(DataLimits.concurrency))
            try await client.askEach(batch, &responses)
            for case (let node, .rates(let page, let rates)) in exchange(
                &responses.outcomes, with: [])
            {
                let entries: [Entry] = zip(page.clients, rates).map { (node, $0, $1) }
                best = top(best + entries, query)
            }
        }
        return responses.list(best.map { RankedClientBody($0.client, on: $0.node, rate: $0.rate) })
    }

    private static func top(_ entries: [Entry], _ query: RankingQuery) -> [Entry] {
        func rank(_ entry: Entry) -> (UInt64, UInt64) {
            (entry.rate ?? 0, entry.client.traffic[query.counter])
        }
        return Array(entries.sorted { rank($0) > rank($1) }.prefix(query.limit))
    }

    private static func query(_ request: AdminRequest) throws(Problem) -> RankingQuery {
        let sort = request.query("sort") ?? "messagesIn"
        guard let counter = Traffic.Counter.allCases.first(where: { "\($0)" == sort }) else {
            throw .badRequest(
                "queryInvalid", "'sort' must be messagesIn, messagesOut, bytesIn or bytesOut")
        }
        return RankingQuery(
            tenant: try request.wantsAllTenants() ? nil : try request.tenant(), counter: counter,
            limit: try request.limit())
    }

}
