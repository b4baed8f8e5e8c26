import APIModel
import Admin
import Base
import NodeAPI
import Policy

/// The responses of the cluster's workers to one request, and the nodes whose part is missing.
struct ClusterResponses: Sendable {
    var outcomes: [(node: NodeID, outcome: DiagnosticResponse.Outcome)] = []
    /// The nodes of which a worker did not respond.
    var unreachable: Set<UInt64> = []
    /// The nodes whose release does not know the request.
    var outdated: Set<UInt64> = []
    /// The members that the request concerns.
    var nodes: [AdminNode] = []

    func contains(_ outcome: DiagnosticResponse.Outcome) -> Bool {
        outcomes.contains { $0.outcome == outcome }
    }

    func name(of node: NodeID) -> String? { nodes.first { $0.node == node }?.name.nonEmpty }

    /// The entries of each node that has sent a journal.
    var journals: [(node: NodeID, entries: [JournalEntry])] {
        outcomes.compactMap { node, outcome in
            if case .entries(let entries) = outcome { (node, entries) } else { nil }
        }
    }

    /// The last entry of each node.
    var newestEntries: [JournalEntry] { journals.compactMap(\.entries.last) }

    mutating func addMissingNodes(of other: ClusterResponses) {
        unreachable.formUnion(other.unreachable)
        outdated.formUnion(other.outdated)
    }

    var gaps: NodeGaps { NodeGaps(unreachable: unreachable, outdated: outdated) }

    func origin(_ node: NodeID) -> NodeOrigin {
        NodeOrigin(node: node.rawValue, nodeName: name(of: node))
    }

    func list<Item>(_ items: [Item]) -> Output<ClusterList<Item>> {
        .json(ClusterList(items, gaps: gaps))
    }
}
