import APIModel
import Admin
import Base
import NodeAPI
import Policy

/// Endpoints that list the cluster's nodes, and that drain and remove nodes.
enum ClusterEndpoint {
    static let routes = [
        Route("GET /api/v1/cluster/nodes", .viewer, .cluster, list),
        Route("POST /api/v1/cluster/init", .admin, .cluster, initialize).neededEarly(
            for: .bootstrap),
        Route("POST /api/v1/cluster/nodes/{node}/drain", .operator, .cluster, drain),
        Route("DELETE /api/v1/cluster/nodes/{node}/drain", .operator, .cluster, undrain),
        Route("POST /api/v1/cluster/nodes/{node}/leave", .admin, .cluster, leave),
        Route("DELETE /api/v1/cluster/nodes/{node}?force", .admin, .cluster, remove),
    ]

    static func list(_ request: AdminRequest) async throws(Problem) -> Output<NodeListBody> {
        let status = try await request.client.status()
        let health = try await request.client.call { $0.health($1) }
        var body = NodeListBody(status.nodes, health, status.zones)
        let paused: [String] = request.configurationStore.snapshot.pausedByRestore
        if !paused.isEmpty { body.pausedByRestore = paused }
        return .json(body)
    }

    /// Bootstraps a new cluster on an empty node that is waiting for its seeds. The seeds then join
    /// it.
    static func initialize(_ request: AdminRequest) async throws(Problem) -> Output<BootstrapBody> {
        try await request.client.clusterInit()
        return .json(
            BootstrapBody(node: request.client.adminGateway.node.rawValue), status: .created)
    }

    /// Moves leadership and clients away from the node, which remains a member.
    static func drain(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        try await changeNode(request) { $0.drain($1, isDrained: true, $2) }
        return .accepted
    }

    static func undrain(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        try await changeNode(request) { $0.drain($1, isDrained: false, $2) }
        return .nothing
    }

    /// Removes a running node: other nodes take over its data and work, then its process exits.
    static func leave(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        try await changeNode(request) { $0.leave($1, $2) }
        return .accepted
    }

    /// Permanently evicts a dead node. With `force`, does so even if a range needs the node for its
    /// quorum.
    static func remove(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        let isForced = try request.flag("force") ?? false
        try await changeNode(request) { $0.remove($1, isForced: isForced, $2) }
        return .nothing
    }

    /// Applies a change to the node that the path names.
    private static func changeNode(
        _ request: AdminRequest,
        _ change: @escaping @Sendable (any NodeControl, NodeID, @escaping Responder<Void>) -> Void
    ) async throws(Problem) {
        guard let id = try await NodeReference(request.parameters[0]).find(request.client) else {
            throw .notFound("node '\(request.parameters[0])'")
        }
        try await request.client.call(about: "node \(id.rawValue)") { change($0, id, $1) }
    }
}
