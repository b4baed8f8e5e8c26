import APIModel
import Admin
import Base
import NodeAPI
import NodeServices

/// The liveness and readiness endpoints.
enum HealthEndpoint {
    static let routes = [
        Route("GET /healthz", .viewer, .anyKey, live).open,
        Route("GET /readyz", .viewer, .anyKey, ready).open,
    ]

    /// Liveness: succeeds if the process responds at all. It does not query the loops.
    static func live(_ request: AdminRequest) async throws(Problem) -> Output<LiveBody> {
        .json(LiveBody())
    }

    /// Readiness: reports whether clients should be routed to this node, and every reason why not.
    static func ready(_ request: AdminRequest) async throws(Problem) -> Output<ReadinessBody> {
        let client = request.client
        let responses = await client.queryAll { address in
            await client.result(worker: UInt64(address.worker.rawValue), within: client.healthTime)
            {
                $0.health($1)
            }
        }
        let reasons = reasons(client.adminGateway, responses)
        let tolerated = responses.compactMap { try? $0.response.get().toleratedFailures }
        let body = ReadinessBody(reasons, toleratedFailures: tolerated.min() ?? 0)
        return .json(body, status: reasons.isEmpty ? .ok : .serviceUnavailable)
    }

    private static func reasons(
        _ adminGateway: AdminGateway,
        _ responses: [(address: WorkerAddress, response: Result<WorkerHealth, AdminFailure>)]
    ) -> [(code: String, detail: String)] {
        if responses.isEmpty {
            let obstacle = adminGateway.obstacle
            return [("starting", obstacle.isEmpty ? "the node is starting" : obstacle)]
        }
        var reasons: [(code: String, detail: String)] = []
        var (isDraining, isDrained, isShort) = (false, false, false)
        var leaderless: Set<String> = []
        var obstacles: Set<String> = []
        for (address, response) in responses {
            let loop = "loop \(address.worker.rawValue)"
            guard case .success(let health) = response else {
                if response.failure == .stopped {
                    isDraining = true
                } else {
                    reasons.append(("overloaded", "\(loop) did not respond in time"))
                }
                continue
            }
            isDraining = isDraining || health.isDraining
            isDrained = isDrained || health.isOutOfService
            isShort = isShort || health.isShortOfMemory
            leaderless.formUnion(health.leaderless)
            obstacles.formUnion(health.obstacles)
            let found = clusterReasons(health)
            reasons += found.filter { new in !reasons.contains { $0 == new } }
            if health.isLate { reasons.append(("overloaded", "\(loop) is lagging")) }
        }
        if isDraining { reasons.append(("draining", "the node is stopping")) }
        if isDrained { reasons.append(("drained", "an operator has drained the node")) }
        if isShort { reasons.append(("overloaded", "the node is low on memory")) }
        for range in leaderless.sorted() {
            reasons.append(("rangeWithoutLeader", "\(range) has no leader"))
        }
        for obstacle in obstacles.sorted() {
            reasons.append(("incomplete", "waiting for \(obstacle)"))
        }
        if !adminGateway.isListening {
            reasons.append(("starting", "the client listeners are not open yet"))
        }
        return reasons
    }

    private static func clusterReasons(_ health: WorkerHealth) -> [(code: String, detail: String)] {
        var reasons: [(code: String, detail: String)] = []
        if health.view.isDiskHung {
            reasons.append(("diskHung", "the disk has completed no write for seconds"))
        } else if health.view.service != .serving {
            reasons.append(("partitioned", "the node is not part of a fully connected majority"))
        }
        if health.view.isCatchingUp {
            reasons.append(("catchingUp", "the node's replicas are behind their leaders"))
        }
        if health.isShedding {
            reasons.append(("rebalancing", "the node is moving clients to emptier nodes"))
        }
        if health.isDiskFull {
            reasons.append(("diskFull", "this disk is full, and other nodes have room"))
        }
        return reasons
    }
}
