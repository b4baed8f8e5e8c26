import Base
import NodeAPI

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
            case .health(let health) = try await request.client.queryOrThrow(.health),
            case .zones(let zones) = try await request.client.queryOrThrow(.zones)
        else {
            throw Problem(.unavailable)
        }
        return .json(
            NodeList(
                nodes: nodes.map { NodeSummary($0, health, zones) },
                zones: zones.map(ZoneSummary.init),
                toleratedFailures: health.toleratedFailures,
                brokenLinks: health.view.brokenLinks.map {
                    ["from": $0.from.rawValue, "to": $0.to.rawValue]
                }))
    }

    /// Bootstraps a new cluster on an empty node that is waiting for its seeds. The seeds then join
    /// it.
    static func initialize(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        _ = try await request.client.queryOrThrow(.clusterInit)
        return .json(["node": request.client.adminGateway.node.rawValue], status: .created)
    }

    /// Moves leadership and clients away from the node, which remains a member.
    static func drain(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        _ = try await request.client.queryOrThrow(
            .nodeDrain(try await node(of: request), isDrained: true))
        return APIResponse(status: .accepted, contentType: nil)
    }

    static func undrain(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        _ = try await request.client.queryOrThrow(
            .nodeDrain(try await node(of: request), isDrained: false))
        return .nothing
    }

    /// Removes a running node: other nodes take over its data and work, then its process exits.
    static func leave(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        _ = try await request.client.queryOrThrow(.nodeLeave(try await node(of: request)))
        return APIResponse(status: .accepted, contentType: nil)
    }

    /// Permanently evicts a dead node. With `force`, does so even if a range needs the node for its
    /// quorum.
    static func remove(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("force")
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

private struct NodeList: Encodable {
    let nodes: [NodeSummary]
    let zones: [ZoneSummary]
    let toleratedFailures: Int
    let brokenLinks: [[String: UInt64]]
}

private struct ZoneSummary: Encodable {
    let name: String
    let nodes: [UInt64]
    let mayFail: Bool

    init(_ zone: AdminZone) {
        name = zone.name
        nodes = zone.nodes.map(\.rawValue)
        mayFail = zone.mayFail
    }
}

private struct NodeSummary: Encodable {
    let id: UInt64
    let name, address, role, state, version, clientAddress, zone: String
    let isAnswering, isDrained, isReachable, isExcluded, isCatchingUp, isDiskFull: Bool
    let isSelf, isJoining, isUnfit, isRecovering: Bool
    let unfitReason: String
    let starts, rangesLed, rangesVoted, rangesFollowed, clients: Int

    init(_ node: AdminNode, _ health: WorkerHealth, _ zones: [AdminZone]) {
        id = node.node.rawValue
        name = node.name
        address = node.address
        role = node.role.rawValue
        state = "\(node.state)"
        version = node.itself.version
        clientAddress = node.itself.clientAddress
        zone = zones.first { $0.nodes.contains(node.node) }?.name ?? ""
        isSelf = node.isAnswering
        isJoining = node.isJoining
        isAnswering = node.isAnswering
        isDrained = node.isDrained
        isReachable = node.isReachable
        // Without a fully connected majority nobody is fenced, but nobody serves either.
        isExcluded =
            health.view.excluded.contains(node.node)
            || node.isReachable && health.view.outside.contains(node.node)
                && !health.view.brokenLinks.isEmpty
        isCatchingUp = !node.isJoining && health.view.lagging.contains(node.node)
        isDiskFull = node.itself.isDiskFull
        let unfitness = health.view.unfit[node.node]
        isUnfit = unfitness != nil
        isRecovering = unfitness?.isRecovering == true
        unfitReason = unfitness.map { "\($0.reason)" } ?? ""
        starts = node.role == .front ? 1 : Int(clamping: node.epoch.rawValue)
        rangesLed = Int(node.rangesLed)
        rangesVoted = Int(node.rangesVoted)
        rangesFollowed = Int(node.rangesFollowed)
        clients = node.state == .down ? 0 : Int(node.itself.clients)
    }
}
