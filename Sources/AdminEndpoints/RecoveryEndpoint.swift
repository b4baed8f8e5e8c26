import APIModel
import Admin
import Base
import KV

/// Recovers ranges that have permanently lost their majority.
enum RecoveryEndpoint {
    static let routes = [
        Route("POST /api/v1/cluster/recover", .admin, .cluster, recover).neededEarly(for: .repair)
    ]

    private static let warning =
        "The listed ranges continue from their most up-to-date surviving replica. Data that only "
        + "the lost nodes had is lost, even if it was acknowledged, and messages may be "
        + "delivered again. If any range is recovered, every surviving node restarts and its "
        + "clients reconnect. The lost nodes are removed permanently and must not be restarted "
        + "with their data. Front nodes restart in any case."

    static func recover(_ request: AdminRequest, _ input: Input<RecoveryRequestBody>)
        async throws(Problem) -> Output<RecoveryBody>
    {
        let body = try input.decode()
        let recovery = RecoveryRequest(
            lost: try await lostNodes(body.lostNodes ?? [], request.client),
            acceptsDataLoss: body.acceptDataLoss ?? false
        )
        request.audit.describe(
            (recovery.acceptsDataLoss ? "" : "dry run, ") + "lost nodes \(body.lostNodes ?? [])")
        let response = try await request.client.call { $0.recover(recovery, $1) }
        if let problem = problem(response) { throw problem }
        let stores = Set(response.lostSpans.map(\.store))
        let losses = StoreKind.allCases.filter(stores.contains).map {
            "Some key spans of \($0) have no surviving replica and restart empty: "
                + "\(consequence(ofLosing: $0))."
        }
        return .json(
            RecoveryBody(
                warning: ([warning] + losses).joined(separator: " "),
                ranges: response.ranges.map(\.name), lostEntirely: response.lostSpans.map(\.name)),
            status: recovery.acceptsDataLoss ? .accepted : .ok)
    }

    private static func consequence(ofLosing store: StoreKind) -> String {
        switch store {
        case .inbox: "their persistent sessions are lost, including subscriptions and messages"
        case .dist:
            "persistent subscriptions lose their routes and receive nothing until their clients "
                + "unsubscribe and subscribe again"
        case .retain: "their retained messages are lost"
        case .system: "the node registry is lost"
        }
    }

    private static func lostNodes(
        _ nodes: [NodeReference], _ client: AdminClient
    ) async throws(Problem) -> Set<NodeID> {
        guard !nodes.contains(.id(0)), (1...RangeLimits.replicasMax).contains(nodes.count) else {
            throw .member(
                "lostNodes", "a list of 1 to \(RangeLimits.replicasMax) node IDs or names")
        }
        var ids: Set<NodeID> = []
        for node in nodes { ids.insert(try await node.resolve(client)) }
        return ids
    }

    private static func problem(_ response: RecoveryResponse) -> Problem? {
        let nodes = response.nodes.sorted().map { "\($0.rawValue)" }.joined(separator: ", ")
        return switch response.verdict {
        case .possible: nil
        case .heard:
            Problem(.conflict, "nodeAlive", "nodes listed as lost are still alive: \(nodes)")
        case .silent:
            Problem(
                .conflict, "nodeSilent", "nodes not listed as lost are not responding: \(nodes)")
        case .unknown: Problem(.notFound, "notFound", "node not found: \(nodes)")
        case .busy: Problem.busy
        case .front:
            Problem(
                .conflict, "frontNode",
                "a front node cannot recover the cluster; ask a node with the role full or store")
        }
    }
}
