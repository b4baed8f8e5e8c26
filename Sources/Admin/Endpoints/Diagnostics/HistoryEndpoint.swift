import Base
import NodeAPI

/// Endpoints that list the clients which have recently lost messages or were refused.
enum HistoryEndpoint {
    static let routes = [
        Route("GET", "/api/v1/drops", role: .viewer, scope: .tenant, drops),
        Route("GET", "/api/v1/refusals", role: .viewer, scope: .tenant, refusals),
    ]

    static func drops(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        let query = try query(request)
        let responses = try await request.client.askEveryWorker(.recentDrops(query))
        let items = responses.drops.prefix(query.limit).map { responses.item($0, of: $1) }
        return responses.response(["items": .list(items)])
    }

    static func refusals(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        let query = try query(request)
        let responses = try await request.client.askEveryWorker(.refusals(query))
        let items = responses.refusals.prefix(query.limit).map { responses.item($0, of: $1) }
        return responses.response(["items": .list(items)])
    }

    private static func query(_ request: AdminRequest) throws(Problem) -> HistoryQuery {
        try request.allowQuery("tenant", "client", "limit")
        var query = HistoryQuery(tenant: try request.tenantOrCluster())
        query.maySeeAllTenants = request.caller.tenant == nil
        query.clientID = Array((request.query("client") ?? "").utf8)
        query.limit = try request.limit()
        return query
    }
}
