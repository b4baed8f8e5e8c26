import APIModel
import Admin
import Base
import NodeAPI

/// The endpoint that counts the traffic by topic for a few seconds, on every worker.
enum TopicEndpoint {
    static let routes = [
        Route(
            "GET /api/v1/traffic/topics?tenant&allTenants&group&sort&seconds&limit", .viewer,
            .tenant,
            list)
    ]

    private static let secondsDefault = 5

    static func list(_ request: AdminRequest) async throws(Problem) -> Output<TopicRankingBody> {
        var query = TopicQuery(
            id: SecureRandom.uint64(),
            tenant: try request.wantsAllTenants() ? nil : try request.tenant(),
            counter: try request.counter())
        if let group = request.query("group"), !query.merge(by: Array(group.utf8)) {
            throw .badRequest(
                "queryInvalid",
                "'group' must be a topic filter such as cp/+/*; + merges a level, and * keeps it"
            )
        }
        let seconds = try request.number("seconds", TopicQuery.seconds) ?? secondsDefault
        let limit = try request.limit()
        let started = try await request.client.askEveryWorker(.startTopics(query))
        let isRefused = started.contains(.tooManyTraces)
        if !isRefused { await request.client.pause(.seconds(seconds)) }
        var responses = try await request.client.askEveryWorker(
            .finishTopics(query), skipping: started.unreachable)
        if isRefused {
            throw .quota("too many counts of topics are running; retry in a few seconds")
        }
        var pages: [TopicPage] = []
        for (node, outcome) in responses.outcomes {
            if case .topics(let page) = outcome {
                pages.append(page)
            } else {
                responses.unreachable.insert(node.rawValue)
            }
        }
        return .json(ranking(pages, by: query.counter, limit: limit, gaps: responses.gaps))
    }

    private static func ranking(
        _ pages: [TopicPage], by counter: Traffic.Counter, limit: Int, gaps: NodeGaps
    ) -> TopicRankingBody {
        var (rows, other, error) = ([[String]: Traffic](), Traffic(), UInt64(0))
        for page in pages {
            func rate(_ count: UInt64) -> UInt64 { count &* 1_000_000 / max(page.milliseconds, 1) }
            for row in page.rows {
                rows[[row.tenant, row.topic], default: Traffic()].add(row.traffic.map { rate($1) })
            }
            other.add(page.total.map { rate($1) })
            error &+= rate(page.error)
        }
        let best = rows.sorted { ($1.value[counter], $0.key[1]) < ($0.value[counter], $1.key[1]) }
            .prefix(limit)
        for (_, rates) in best { other = other.map { $1 - min($1, rates[$0]) } }
        return TopicRankingBody(
            best.map { .init(tenant: $0[0], topic: $0[1], $1) }, other: other, error: error,
            gaps: gaps)
    }
}
