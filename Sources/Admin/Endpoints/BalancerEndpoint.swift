import Base
import KV
import NodeAPI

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
        return .json(Balancer(status))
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

private struct Balancer: Encodable {
    let isPaused: Bool
    let loops: [LoopLoad]
    let decisions: [Decision]

    init(_ status: AdminBalancerStatus) {
        isPaused = status.isPaused
        loops = status.loops.map(LoopLoad.init)
        decisions = status.decisions.map(Decision.init)
    }
}

private struct LoopLoad: Encodable {
    let node: UInt64
    let loop, utilizationPercent, rangesLed, load: Int

    init(_ status: AdminBalancerStatus.Loop) {
        node = status.address.node.rawValue
        loop = Int(status.address.worker.rawValue)
        utilizationPercent = status.utilization / 10
        rangesLed = status.rangesLed
        load = status.load
    }
}

private struct Decision: Encodable {
    let decidedAt, node: UInt64
    let action, range, reason, outcome: String
    let loop, load, bytes, keys, sourceAmount, targetAmount: Int
    let targetNode: UInt64?
    let targetLoop: Int?

    init(_ decision: BalancerDecision) {
        decidedAt = decision.time.milliseconds
        action = decision.action.name
        range = RangeNotation.text(of: decision.range)
        node = decision.source.node.rawValue
        loop = Int(decision.source.worker.rawValue)
        (reason, outcome) = (decision.reason, decision.outcome)
        (load, bytes, keys) = (decision.load, decision.bytes, decision.keys)
        (sourceAmount, targetAmount) = (decision.sourceAmount, decision.targetAmount)
        targetNode = decision.target?.node.rawValue
        targetLoop =
            decision.action == .moveHome ? decision.target.map { Int($0.worker.rawValue) } : nil
    }
}
