import Base
import JSONCoding
import NodeAPI

/// The endpoint that lists the connections with the most traffic in the whole cluster.
///
/// Each round scans one part of every worker's connections, and keeps only the best so far.
enum RankingEndpoint {
    static let routes = [Route("GET", "/api/v1/traffic", role: .viewer, scope: .tenant, list)]

    private typealias Entry = (node: NodeID, client: RankingPage.Client)

    static func list(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        var query = try query(request)
        var responses = try await request.client.askEveryWorker(.ranking(query))
        var best: [Entry] = []
        while !responses.outcomes.isEmpty {
            var unfinished: [(address: WorkerAddress, cell: UInt32)] = []
            for case (let node, .ranking(let page)) in exchange(&responses.outcomes, with: []) {
                best += page.clients.map { (node, $0) }
                guard let cell = page.nextCell else { continue }
                unfinished.append((WorkerAddress(node: node, worker: page.worker), cell))
            }
            best.sort { $0.client.traffic[query.counter] > $1.client.traffic[query.counter] }
            best = Array(best.prefix(query.limit))
            if best.count == query.limit, let last = best.last {
                query.minimum = last.client.traffic[query.counter] &+ 1
            }
            let outcomes = try await request.client.map(unfinished) { [query] part in
                var next = query
                next.cell = part.cell
                return await request.client.outcome(of: .ranking(next), at: part.address)
            }
            for (part, outcome) in zip(unfinished, outcomes) {
                if let outcome {
                    responses.outcomes.append((part.address.node, outcome))
                } else {
                    responses.unreachable.insert(part.address.node.rawValue)
                }
            }
        }
        return responses.response(["items": .list(best.map(json))])
    }

    private static func query(_ request: AdminRequest) throws(Problem) -> RankingQuery {
        try request.allowQuery("tenant", "allTenants", "sort", "limit")
        let sort = request.query("sort") ?? "messagesIn"
        guard let counter = Traffic.Counter.allCases.first(where: { "\($0)" == sort }) else {
            throw .badRequest(
                "queryInvalid", "'sort' must be messagesIn, messagesOut, bytesIn or bytesOut")
        }
        return RankingQuery(
            tenant: try request.wantsAllTenants() ? nil : try request.tenant(), counter: counter,
            limit: try request.limit())
    }

    private static func json(_ entry: Entry) -> JSONValue {
        let client = entry.client
        return client.traffic.json.adding([
            "tenant": .text(client.tenant), "clientID": .text(client.clientID),
            "user": .text(client.user), "connectedAt": .number(client.connectedAt),
            "node": .number(entry.node.rawValue),
        ])
    }
}

extension Traffic {
    var json: JSONValue { .object(Counter.allCases.map { JSONMember("\($0)", .number(self[$0])) }) }
}
