import Base
import Broker

/// Endpoints that list the cluster's nodes, and that drain and remove nodes.
enum ClusterEndpoint {
    static let routes = [
        Route("GET", "/api/v1/cluster/nodes", role: .viewer, scope: .cluster, list),
        Route("POST", "/api/v1/cluster/init", role: .admin, scope: .cluster, initialize),
        Route(
            "POST", "/api/v1/cluster/nodes/{node}/drain", role: .operator, scope: .cluster, drain),
        Route(
            "DELETE", "/api/v1/cluster/nodes/{node}/drain", role: .operator, scope: .cluster,
            undrain),
        Route("POST", "/api/v1/cluster/nodes/{node}/leave", role: .admin, scope: .cluster, leave),
        Route("DELETE", "/api/v1/cluster/nodes/{node}", role: .admin, scope: .cluster, remove),
    ]

    static func list(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        guard case .nodes(let nodes) = try await request.client.queryOrThrow(.nodes),
            case .health(let health) = try await request.client.queryOrThrow(.health)
        else {
            throw Problem(.unavailable)
        }
        return .json([
            "nodes": .list(nodes.map(\.json)),
            "toleratedFailures": .integer(health.toleratedFailures),
        ])
    }

    /// Bootstraps a new cluster on an empty node that is waiting for its seeds. The seeds then join
    /// it.
    static func initialize(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        _ = try await request.client.queryOrThrow(.clusterInit)
        return .json(["node": request.client.adminGateway.node.json], status: .created)
    }

    /// Moves leadership and clients away from the node, which remains a member.
    static func drain(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        _ = try await request.client.queryOrThrow(
            .nodeDrain(try node(of: request), isDrained: true))
        return APIResponse(status: .accepted, contentType: nil)
    }

    static func undrain(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        _ = try await request.client.queryOrThrow(
            .nodeDrain(try node(of: request), isDrained: false))
        return .nothing
    }

    /// Removes a running node: other nodes take over its data and work, then its process exits.
    static func leave(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        _ = try await request.client.queryOrThrow(.nodeLeave(try node(of: request)))
        return APIResponse(status: .accepted, contentType: nil)
    }

    /// Permanently evicts a dead node. With `force`, does so even if a range needs the node for its
    /// quorum.
    static func remove(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("force")
        let isForced = try request.flag("force") ?? false
        let node = try node(of: request)
        _ = try await request.client.queryOrThrow(.nodeRemove(node, isForced: isForced))
        return .nothing
    }

    private static func node(of request: AdminRequest) throws(Problem) -> NodeID {
        guard let id = UInt64(request.parameters[0]) else {
            throw .notFound("node '\(request.parameters[0])'")
        }
        return NodeID(id)
    }
}

extension AdminNode {
    var json: JSONValue {
        [
            "id": node.json, "address": .text(address),
            "state": .text("\(state)"), "isAnswering": .flag(isAnswering),
            "isDrained": .flag(isDrained), "isReachable": .flag(isReachable),
            "starts": .integer(Int(clamping: epoch.rawValue)),
            "rangesLed": .integer(Int(rangesLed)), "rangesVoted": .integer(Int(rangesVoted)),
            "rangesFollowed": .integer(Int(rangesFollowed)), "version": .text(itself.version),
            "clientAddress": .text(itself.clientAddress), "clients": .integer(Int(itself.clients)),
        ]
    }
}

extension NodeID {
    var json: JSONValue { .integer(Int(clamping: rawValue)) }
}

extension WorkerIndex {
    var json: JSONValue { .integer(Int(rawValue)) }
}
