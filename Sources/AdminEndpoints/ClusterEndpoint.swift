import APIModel
import Admin
import Base
import NodeAPI

/// Endpoints that list the cluster's nodes, and that drain and remove nodes.
enum ClusterEndpoint {
    static let routes = [
        Route("GET /api/v1/cluster/nodes", .viewer, .cluster, list),
        Route("POST /api/v1/cluster/init", .admin, .cluster, initialize),
        Route("POST /api/v1/cluster/nodes/{node}/drain", .operator, .cluster, drain),
        Route("DELETE /api/v1/cluster/nodes/{node}/drain", .operator, .cluster, undrain),
        Route("POST /api/v1/cluster/nodes/{node}/leave", .admin, .cluster, leave),
        Route("DELETE /api/v1/cluster/nodes/{node}?force", .admin, .cluster, remove),
    ]

    static func list(_ request: AdminRequest) async throws(Problem) -> Output<NodeListBody> {
        guard case .nodes(let nodes) = try await request.client.queryOrThrow(.nodes),
            case .health(let health) = try await request.client.queryOrThrow(.health),
            case .zones(let zones) = try await request.client.queryOrThrow(.zones)
        else {
            throw Problem(.unavailable)
        }
        return .json(NodeListBody(nodes, health, zones))
    }

    /// Bootstraps a new cluster on an empty node that is waiting for its seeds. The seeds then join
    /// it.
    static func initialize(_ request: AdminRequest) async throws(Problem) -> Output<BootstrapBody> {
        _ = try await request.client.queryOrThrow(.clusterInit)
        return .json(
            BootstrapBody(node: request.client.adminGateway.node.rawValue), status: .created)
    }

    /// Moves leadership and clients away from the node, which remains a member.
    static func drain(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        _ = try await request.client.queryOrThrow(
            .nodeDrain(try await node(of: request), isDrained: true))
        return .accepted
    }

    static func undrain(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        _ = try await request.client.queryOrThrow(
            .nodeDrain(try await node(of: request), isDrained: false))
        return .nothing
    }

    /// Removes a running node: other nodes take over its data and work, then its process exits.
    static func leave(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        _ = try await request.client.queryOrThrow(.nodeLeave(try await node(of: request)))
        return .accepted
    }

    /// Permanently evicts a dead node. With `force`, does so even if a range needs the node for its
    /// quorum.
    static func remove(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        let isForced = try request.flag("force") ?? false
        let node = try await node(of: request)
        _ = try await request.client.queryOrThrow(.nodeRemove(node, isForced: isForced))
        return .nothing
    }

    private static func node(of request: AdminRequest) async throws(Problem) -> NodeID {
        guard let id = try await NodeReference(request.parameters[0]).find(request.client) else {
            throw .notFound("node '\(request.parameters[0])'")
        }
        return id
    }
}
