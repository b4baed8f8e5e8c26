import Base
import Broker
import KV

/// Endpoints that show, pause and resume the balancer of the whole cluster.
enum BalancerEndpoint {
    static let routes = [
        Route("GET", "/api/v1/cluster/balancer", role: .viewer, scope: .cluster, status),
        Route("POST", "/api/v1/cluster/balancer/pause", role: .operator, scope: .cluster, pause),
        Route("DELETE", "/api/v1/cluster/balancer/pause", role: .operator, scope: .cluster, resume),
    ]

    static func status(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        guard case .balancer(let status) = try await request.client.queryOrThrow(.balancer) else {
            throw Problem(.unavailable)
        }
        return .json([
            "isPaused": .flag(status.isPaused), "loops": .list(status.loops.map(\.json)),
            "decisions": .list(status.decisions.map(\.json)),
        ])
    }

    static func pause(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try await setPaused(true, request)
    }

    static func resume(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try await setPaused(false, request)
    }

    private static func setPaused(_ isPaused: Bool, _ request: AdminRequest) async throws(Problem)
        -> APIResponse
    {
        try request.allowQuery()
        _ = try await request.client.queryOrThrow(.pauseBalancer(isPaused))
        return .nothing
    }
}

extension AdminBalancerStatus.Loop {
    fileprivate var json: JSONValue {
        [
            "node": address.node.json, "loop": address.worker.json,
            "utilizationPercent": .integer(utilization / 10), "rangesLed": .integer(rangesLed),
            "load": .integer(load),
        ]
    }
}

extension BalancerDecision {
    fileprivate var json: JSONValue {
        var members = [
            JSONMember("decidedAt", .integer(Int(clamping: time.milliseconds))),
            JSONMember("action", .text(action.name)), JSONMember("range", range.json),
            JSONMember("node", source.node.json), JSONMember("loop", source.worker.json),
            JSONMember("reason", .text(reason)), JSONMember("outcome", .text(outcome)),
            JSONMember("load", .integer(load)), JSONMember("bytes", .integer(bytes)),
            JSONMember("keys", .integer(keys)), JSONMember("sourceAmount", .integer(sourceAmount)),
            JSONMember("targetAmount", .integer(targetAmount)),
        ]
        if let target {
            members.append(JSONMember("targetNode", target.node.json))
            if action == .moveHome { members.append(JSONMember("targetLoop", target.worker.json)) }
        }
        return .object(members)
    }
}
