import Base
import Broker

/// The responses of all workers of the cluster to one request.
struct ClusterResponses: Sendable {
    var outcomes: [(node: NodeID, outcome: DiagnosticResponse.Outcome)] = []
    /// The nodes that are not down, and of which a worker did not respond.
    var unreachable: Set<UInt64> = []
    var names: [NodeID: String] = [:]

    func contains(_ outcome: DiagnosticResponse.Outcome) -> Bool {
        outcomes.contains { $0.outcome == outcome }
    }
}

extension AdminClient {
    /// How long a worker may take to respond before its node counts as unreachable.
    private static let diagnosticTime = Duration.seconds(3)

    /// Sends the request to every worker of every node that is not down.
    func askEveryWorker(_ request: DiagnosticRequest) async throws(Problem) -> ClusterResponses {
        guard case .nodes(let nodes) = try await queryOrThrow(.nodes) else {
            throw Problem(.unavailable)
        }
        var responses = ClusterResponses()
        for node in nodes where !node.name.isEmpty { responses.names[node.node] = node.name }
        var others: [WorkerAddress] = []
        func collect(_ address: WorkerAddress, _ response: DiagnosticResponse?) {
            if let response {
                responses.outcomes.append((address.node, response.outcome))
            } else {
                responses.unreachable.insert(address.node.rawValue)
            }
        }
        let firsts = nodes.filter { $0.state != .down }.map {
            WorkerAddress(node: $0.node, worker: WorkerIndex(0))
        }
        for (address, response) in zip(firsts, try await ask(request, at: firsts)) {
            collect(address, response)
            others += (0..<(response?.workers ?? 0)).dropFirst().map {
                WorkerAddress(node: address.node, worker: WorkerIndex($0))
            }
        }
        for (address, response) in zip(others, try await ask(request, at: others)) {
            collect(address, response)
        }
        guard !responses.outcomes.isEmpty else { throw .busy }
        return responses
    }

    private func ask(
        _ request: DiagnosticRequest, at addresses: [WorkerAddress]
    ) async throws(Problem) -> [DiagnosticResponse?] {
        try await map(addresses) { address throws(Problem) -> DiagnosticResponse? in
            let response = await ask(
                .diagnostic(request), .address(address), within: Self.diagnosticTime)
            guard case .diagnostic(let diagnostic) = response else { return nil }
            return diagnostic
        }
    }
}
