import APIModel
import Admin
import Base

extension NodeReference {
    /// Returns the node's ID, or nil if no node has the name. An ID is returned unchecked.
    func find(_ client: AdminClient) async throws(Problem) -> NodeID? {
        if case .id(let id) = self { return NodeID(id) }
        let nodes = try await client.nodes()
        let found = nodes.filter { !$0.name.isEmpty && self == .name($0.name) }.map(\.node)
        guard found.count < 2 else {
            let ids = found.map { String($0.rawValue) }.joined(separator: ", ")
            throw .badRequest(
                "nodeAmbiguous",
                "several nodes have the name '\(self)'; use one of the IDs \(ids), or give each "
                    + "node its own node.name")
        }
        return found.first
    }

    /// As `find`, for a member of a body or a query parameter. `code` is the error code for an
    /// unknown name.
    func resolve(
        _ client: AdminClient, code: String = "memberInvalid"
    ) async throws(Problem) -> NodeID {
        guard let node = try await find(client) else {
            throw .badRequest(code, "no node has the name '\(description.prefix(100))'")
        }
        return node
    }
}
