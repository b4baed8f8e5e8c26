import Base

/// A node as a request names it: by its ID or by its `node.name`. A name is never a number.
enum NodeReference: Decodable, Equatable, Sendable, CustomStringConvertible {
    case id(UInt64)
    case name(String)

    init(_ text: String) { self = UInt64(text).map(Self.id) ?? .name(text) }

    init(from decoder: any Decoder) throws {
        let value = try decoder.singleValueContainer()
        if let id = try? value.decode(UInt64.self) {
            self = .id(id)
        } else if let text = try? value.decode(String.self) {
            self.init(text)
        } else {
            throw Problem.member(Problem.name(decoder.codingPath), "a node ID or name")
        }
    }

    var description: String {
        switch self {
        case .id(let id): String(id)
        case .name(let name): name
        }
    }

    /// Returns the node's ID, or nil if no node has the name. An ID is returned unchecked.
    func find(_ client: AdminClient) async throws(Problem) -> NodeID? {
        if case .id(let id) = self { return NodeID(id) }
        guard case .nodes(let nodes) = try await client.queryOrThrow(.nodes) else {
            throw Problem(.unavailable)
        }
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
