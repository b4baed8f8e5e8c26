import APIModel
import Admin
import Base
import NodeAPI

/// Endpoints that start, show and stop a rebalance of the clients' connections.
///
/// Each asks every running node, so all nodes give the same response, also just after a restart.
enum RebalanceEndpoint {
    static let routes = [
        Route("GET /api/v1/cluster/rebalance", .viewer, .cluster, show),
        Route("POST /api/v1/cluster/rebalance", .operator, .cluster, start),
        Route("DELETE /api/v1/cluster/rebalance", .operator, .cluster, stop),
    ]

    private static func options(_ body: RebalanceRequestBody?) throws(Problem) -> RebalanceOptions {
        var options = RebalanceOptions()
        guard let body else { return options }
        options.rate = try body.rate.checked("rate", RebalanceLimits.rates) ?? options.rate
        options.tolerancePercent =
            try body.tolerancePercent.checked("tolerancePercent", RebalanceLimits.tolerances)
            ?? options.tolerancePercent
        options.delaySeconds =
            try body.delaySeconds.checked("delaySeconds", RebalanceLimits.delays)
            ?? options.delaySeconds
        options.isLossless = body.lossless ?? options.isLossless
        return options
    }

    static func show(_ request: AdminRequest) async throws(Problem) -> Output<RebalanceBody> {
        return .json(RebalanceBody(try await askAll(.show, request.client).newest))
    }

    static func start(_ request: AdminRequest, _ input: Input<RebalanceRequestBody>)
        async throws(Problem) -> Output<RebalanceBody>
    {
        let body = request.body.isEmpty ? nil : try input.decode()
        let (options, client) = (try Self.options(body), request.client)
        request.audit.describe("\(options.rate) clients a second")
        let known = try await askAll(.show, client)
        guard known.hasMajority else { throw noMajority }
        if let run = known.newest { _ = await askOwn(.merge(run), client) }
        let response = await askOwn(.start(options), client)
        if case .refused(let refusal) = response { throw problem(refusal) }
        guard let run = RebalanceRun(response) else { throw Problem(.unknown) }
        // Of two simultaneous starts, the later one replaces the other.
        let newest = try await askAll(.merge(run), client).newest ?? run
        guard newest.startedAt == run.startedAt else { throw problem(.moved) }
        return .json(RebalanceBody(newest), status: .accepted)
    }

    static func stop(_ request: AdminRequest) async throws(Problem) -> Output<RebalanceBody> {
        var known = try await askAll(.show, request.client)
        if var run = known.newest {
            if run.isRunning { run.end(.stopped, at: request.wallTime) }
            known = try await askAll(.merge(run), request.client)
        }
        // The other nodes may go on without this one.
        guard known.hasMajority else { throw noMajority }
        return .json(RebalanceBody(known.newest))
    }

    private static let noMajority = Problem(
        .serviceUnavailable, "unavailable",
        "this node does not reach a majority of the nodes; ask another node, or retry later")

    private static func problem(_ refusal: AdminFailure) -> Problem {
        let conflicts: [AdminFailure: (code: String, detail: String)] = [
            .moved: ("rebalanceRunning", "a rebalance is running; wait for it, or stop it"),
            .nodeLast: ("tooFewNodes", "a rebalance needs two running nodes that accept clients"),
        ]
        return conflicts[refusal].map { Problem(.conflict, $0.code, $0.detail) } ?? Problem(refusal)
    }

    private static func askOwn(_ request: RebalanceRequest, _ client: AdminClient) async
        -> AdminResponse
    {
        guard let first = client.adminGateway.addresses.first else { return .refused(.starting) }
        return await client.ask(.rebalance(request), .address(first))
    }

    private static func askAll(
        _ request: RebalanceRequest, _ client: AdminClient
    ) async throws(Problem) -> (newest: RebalanceRun?, hasMajority: Bool) {
        let own = await askOwn(request, client)
        if case .refused(let refusal) = own { throw Problem(refusal) }
        let nodes = try await client.nodes()
        let others = nodes.filter { $0.state != .down && !$0.isAnswering }
        return await withTaskGroup(of: AdminResponse.self) { group in
            for other in others {
                let address = WorkerAddress(node: other.node, worker: WorkerIndex(0))
                group.addTask {
                    await client.ask(
                        .rebalance(request), .address(address), within: client.healthTime)
                }
            }
            var (newest, count) = (RebalanceRun(own), 1)
            for await response in group {
                if case .refused = response { continue }
                count += 1
                if let run = RebalanceRun(response), run.isNewer(than: newest) { newest = run }
            }
            return (newest, 2 * count > others.count + 1)
        }
    }

}
