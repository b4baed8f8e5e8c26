import APIModel
import Admin
import Base
import KV
import NodeAPI

/// Endpoints that show, pause and resume the balancer of the whole cluster.
enum BalancerEndpoint {
    static let routes = [
        Route("GET /api/v1/cluster/balancer", .viewer, .cluster, status),
        Route("POST /api/v1/cluster/balancer/pause", .operator, .cluster, pause),
        Route("DELETE /api/v1/cluster/balancer/pause", .operator, .cluster, resume),
    ]

    static func status(_ request: AdminRequest) async throws(Problem) -> Output<BalancerBody> {
        .json(BalancerBody(try await request.client.status()))
    }

    static func pause(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        try await request.client.call { $0.pauseBalancer(true, $1) }
        return .nothing
    }

    static func resume(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        try await request.client.call { $0.pauseBalancer(false, $1) }
        return .nothing
    }
}
