import Admin
import Base
import NodeAPI

/// Scans the session tables of all workers of the cluster, one bounded part at a time.
extension AdminClient {
    /// Each round sends `request` for the next cell of every worker, and passes the outcomes to
    /// `visit`. Returns the nodes whose part is missing.
    func scanSessionTables(
        _ request: (_ cell: UInt32) -> DiagnosticRequest,
        visit: (NodeID, DiagnosticResponse.Outcome) throws(Problem) -> Void
    ) async throws(Problem) -> ClusterResponses {
        var responses = try await askEveryWorker(request(0))
        while !responses.outcomes.isEmpty {
            let outcomes = exchange(&responses.outcomes, with: [])
            for (node, outcome) in outcomes { try visit(node, outcome) }
            var next: [(address: WorkerAddress, request: DiagnosticRequest)] = []
            for (node, outcome) in outcomes {
                guard let (worker, cell) = outcome.nextPart else { continue }
                next.append((WorkerAddress(node: node, worker: worker), request(cell)))
            }
            try await askEach(next, &responses)
        }
        return responses
    }

    /// Adds the outcomes, and the nodes that do not respond, to `responses`.
    func askEach(
        _ requests: [(address: WorkerAddress, request: DiagnosticRequest)],
        _ responses: inout ClusterResponses
    ) async throws(Problem) {
        let outcomes = try await map(requests) { await outcome(of: $0.request, at: $0.address) }
        for (sent, outcome) in zip(requests, outcomes) {
            if let outcome {
                responses.outcomes.append((sent.address.node, outcome))
            } else {
                responses.unreachable.insert(sent.address.node.rawValue)
            }
        }
    }
}

extension DiagnosticResponse.Outcome {
    fileprivate var nextPart: (WorkerIndex, UInt32)? {
        if case .ranking(let page) = self { return page.nextCell.map { (page.worker, $0) } }
        if case .baseline(let page) = self { return page.nextCell.map { (page.worker, $0) } }
        if case .backlogs(let page) = self { return page.nextCell.map { (page.worker, $0) } }
        return nil
    }
}
