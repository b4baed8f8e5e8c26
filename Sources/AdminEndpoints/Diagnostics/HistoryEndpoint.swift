import APIModel
import Admin
import Base
import NodeAPI

/// Endpoints that list the clients which have recently lost messages or were refused.
enum HistoryEndpoint {
    static let routes = [
        Route("GET /api/v1/drops?tenant&client&limit", .viewer, .tenant, drops),
        Route("GET /api/v1/refusals?tenant&client&limit", .viewer, .tenant, refusals),
    ]

    static func drops(_ request: AdminRequest) async throws(Problem) -> Output<
        ClusterList<RecentDropBody>
    > {
        let query = try query(request)
        let responses = try await request.client.askEveryWorker(.recentDrops(query))
        let shown = responses.drops.prefix(query.limit)
        return responses.list(shown.map { RecentDropBody($0, of: responses.origin($1)) })
    }

    static func refusals(_ request: AdminRequest) async throws(Problem) -> Output<
        ClusterList<RefusalBody>
    > {
        let query = try query(request)
        let responses = try await request.client.askEveryWorker(.refusals(query))
        let shown = responses.refusals.prefix(query.limit)
        return responses.list(shown.map { RefusalBody($0, of: responses.origin($1)) })
    }

    private static func query(_ request: AdminRequest) throws(Problem) -> HistoryQuery {
        var query = HistoryQuery(tenant: try request.tenantOrCluster())
        query.maySeeAllTenants = request.caller.tenant == nil
        query.clientID = Array((request.query("client") ?? "").utf8)
        query.limit = try request.limit()
        return query
    }
}
