import APIModel
import JSONCoding

/// Puts the names of nodes in place of their IDs, in output for people.
///
/// A node keeps its ID if its name is unknown, or if another node has the same name.
struct NodeNames {
    /// The members of responses that hold a node's ID, or a list of them.
    private static let members: Set = [
        (\NodeOrigin.node).memberName, (\BalancerDecisionBody.targetNode).memberName,
        (\RangeBody.leader).memberName, (\RangeBody.voters).memberName,
        (\RangeBody.learners).memberName,
        (\NodeGaps.unreachableNodes).memberName, (\NodeGaps.outdatedNodes).memberName,
    ]

    private var names: [Int: String] = [:]

    /// For commands that a tenant's key may run. Such a key sees only IDs.
    static func ifAllowed(_ client: APIClient) -> NodeNames {
        client.seesWholeCluster ? NodeNames(client) : NodeNames()
    }

    private init() {}

    /// A command does not fail for want of names.
    init(_ client: APIClient) {
        for node in (try? ListedNode.all(client)) ?? [] {
            if let id = node.id.integer { names[id] = node.label }
        }
    }

    func apply(to value: JSONValue) -> JSONValue { apply(to: value, isNode: false) }

    func apply<Body>(to view: JSONView<Body>) -> JSONView<Body> {
        JSONView(json: apply(to: view.json))
    }

    /// For an error in which every number is a node's ID.
    func rewording(_ error: CtlError) -> CtlError {
        let words = error.text.split(separator: " ").map { word in
            let digits = word.prefix(while: \.isNumber)
            let name = Int(digits).flatMap { names[$0] } ?? String(digits)
            return name + String(word.dropFirst(digits.count))
        }
        return CtlError(error.kind, words.joined(separator: " "), status: error.status)
    }

    private func apply(to value: JSONValue, isNode: Bool) -> JSONValue {
        switch value {
        case .integer(let id): isNode ? names[id].json ?? value : value
        case .list(let items): .list(items.map { apply(to: $0, isNode: isNode) })
        case .object(let members):
            .object(
                members.map {
                    JSONMember($0.name, apply(to: $0.value, isNode: Self.members.contains($0.name)))
                })
        case .null, .flag, .decimal, .text: value
        }
    }
}
