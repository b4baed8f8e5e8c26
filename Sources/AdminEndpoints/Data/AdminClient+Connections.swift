import Admin
import Base
import NodeAPI
import NodeServices

/// Visits the connections of each node in turn.
extension AdminClient {
    /// Sends a request about connections to the worker that the list's cursor names. Returns nil if
    /// the node has stopped, because its connections no longer exist.
    func askWorker(
        _ request: NodeRequest, of node: NodeID, cursor: [UInt8]
    ) async throws(Problem) -> AdminResponse? {
        guard let worker = AdminWorkerCursor(cursor)?.worker else { throw .cursorInvalid }
        let response = await ask(request, .address(WorkerAddress(node: node, worker: worker)))
        if response == .refused(.moved) { return nil }
        if case .refused(let refusal) = response { throw Problem(refusal) }
        return response
    }

    /// The start of the connections of the next node in ID order, or nil if no node is left. Skips
    /// the nodes that are down or that the search excludes.
    func cursor(
        after previous: NodeID?, _ search: AdminSearch
    ) async throws(Problem) -> PageCursor? {
        let nodes = try await self.nodes()
        let next = nodes.first { node in
            let isLater = previous.map { $0 < node.node } ?? true
            return isLater && node.state != .down && (search.node ?? node.node) == node.node
        }
        return next.map { PageCursor(node: $0.node, inner: []) }
    }
}
