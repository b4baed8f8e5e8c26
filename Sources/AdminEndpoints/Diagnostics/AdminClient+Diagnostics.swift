import Admin
import Base
import NodeAPI

/// Sends a `DiagnosticRequest` to many workers.
extension AdminClient {
    /// How long a worker may take to respond before its node counts as unreachable.
    static let diagnosticTime = Duration.seconds(3)

    /// Sends the request to every worker of every reachable node that knows it. It does not wait
    /// again for the other nodes in `silent`.
    func askEveryWorker(
        _ request: DiagnosticRequest, skipping silent: Set<UInt64> = []
    ) async throws(Problem) -> ClusterResponses {
        var (responses, firsts) = try await recipients(of: request, only: nil)
        responses.unreachable.formUnion(silent)
        firsts.removeAll { $0.node != adminGateway.node && silent.contains($0.node.rawValue) }
        let others = try await ask(request, at: firsts, &responses)
        _ = try await ask(request, at: others, &responses)
        guard !responses.outcomes.isEmpty else { throw .busy }
        return responses
    }

    /// Sends a request about a whole node to one worker of each node, or of `node`.
    func askEveryNode(
        _ request: DiagnosticRequest, only node: NodeID? = nil
    ) async throws(Problem) -> ClusterResponses {
        var (responses, firsts) = try await recipients(of: request, only: node)
        _ = try await ask(request, at: firsts, &responses)
        return responses
    }

    /// The members to which the request must not be sent, because their release is too old.
    func outdatedNodes(for request: DiagnosticRequest) async throws(Problem) -> Set<NodeID> {
        guard let required = request.requiredVersion else { return [] }
        let versions = try await status().versions
        guard versions.active < required else { return [] }
        let older = versions.nodes.filter { $0.versions.map { $0.newest < required } ?? true }
        return Set(older.map(\.node)).subtracting([adminGateway.node])
    }

    /// Returns nil if the worker does not respond, or if its release does not know the request.
    func outcome(of request: DiagnosticRequest, at address: WorkerAddress) async
        -> DiagnosticResponse.Outcome?
    {
        guard let outdated = try? await outdatedNodes(for: request),
            !outdated.contains(address.node),
            case .diagnostic(let response) = await ask(
                .diagnostic(request), .address(address), within: Self.diagnosticTime)
        else { return nil }
        return response.outcome
    }

    private func recipients(
        of request: DiagnosticRequest, only wanted: NodeID?
    ) async throws(Problem) -> (ClusterResponses, [WorkerAddress]) {
        let members = try await self.nodes()
        var responses = ClusterResponses(nodes: members.filter { $0.node == wanted ?? $0.node })
        if let wanted, responses.nodes.isEmpty {
            throw .badRequest("queryInvalid", "no node has the ID \(wanted.rawValue)")
        }
        let outdated = try await outdatedNodes(for: request)
        var firsts: [WorkerAddress] = []
        for member in responses.nodes where !member.isJoining {
            if !member.isReachable {
                responses.unreachable.insert(member.node.rawValue)
            } else if outdated.contains(member.node) {
                responses.outdated.insert(member.node.rawValue)
            } else {
                firsts.append(WorkerAddress(node: member.node, worker: WorkerIndex(0)))
            }
        }
        return (responses, firsts)
    }

    /// Returns the other workers of the nodes whose first worker has responded.
    private func ask(
        _ request: DiagnosticRequest, at addresses: [WorkerAddress],
        _ responses: inout ClusterResponses
    ) async throws(Problem) -> [WorkerAddress] {
        let all = try await map(addresses) { address throws(Problem) -> AdminResponse in
            await ask(.diagnostic(request), .address(address), within: Self.diagnosticTime)
        }
        var others: [WorkerAddress] = []
        for (address, response) in zip(addresses, all) {
            guard case .diagnostic(let diagnostic) = response else {
                responses.unreachable.insert(address.node.rawValue)
                continue
            }
            responses.outcomes.append((address.node, diagnostic.outcome))
            guard address.worker == WorkerIndex(0) else { continue }
            others += (0..<diagnostic.workers).dropFirst().map {
                WorkerAddress(node: address.node, worker: WorkerIndex($0))
            }
        }
        return others
    }
}
