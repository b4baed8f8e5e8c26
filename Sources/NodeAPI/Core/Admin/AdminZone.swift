import Base

/// A zone (`cluster.zone`), as known to the node that handled the request.
package struct AdminZone: Equatable, Sendable {
    /// What decides whether a zone may fail, about one node.
    package struct Member: Sendable {
        let node: NodeID
        /// Empty if the node names none.
        let zone: String
        /// Whether the ranges could rely on the node if others failed.
        let isDependable: Bool
        let servesClients: Bool

        package init(_ node: NodeID, zone: String, isDependable: Bool, servesClients: Bool) {
            self.node = node
            self.zone = zone
            self.isDependable = isDependable
            self.servesClients = servesClients
        }
    }

    package private(set) var name: String
    package private(set) var nodes: [NodeID]
    /// Whether every range would keep its majority, and clients would find a node, if all nodes of
    /// this zone failed now.
    package private(set) var mayFail: Bool

    /// The zones of `members`, by name. `voters` has the voters of each range, and is nil while the
    /// state of the cluster is not known. No zone may fail then.
    package static func all(of members: [Member], voters: [[NodeID]]?) -> [AdminZone] {
        Set(members.map(\.zone)).filter { !$0.isEmpty }.sorted().map { name in
            let survivors = members.filter { $0.zone != name && $0.isDependable }
            let ids = Set(survivors.map(\.node))
            let keepsMajorities = voters?.allSatisfy {
                2 * $0.count(where: ids.contains) > $0.count
            }
            return AdminZone(
                name: name, nodes: members.filter { $0.zone == name }.map(\.node).sorted(),
                mayFail: keepsMajorities == true && survivors.contains(where: \.servesClients))
        }
    }
}
