import Base

/// Chooses the nodes that serve clients: a majority with no broken link between any two of its
/// nodes. A node that is out of reach counts towards the total only if it is a voter of `system`,
/// because the cluster can run without the others for any length of time.
///
/// Front nodes never count towards the majority. At a broken link, they give way to a node that
/// stores data, unless that would take away most of the nodes that serve clients.
///
/// Every node runs the same search on the same reports and registry, and so gets the same result.
/// A majority with more live nodes is preferred. The nodes outside the choice are then fenced,
/// which only confirms it, so it stays the same while the links do.
///
/// The search takes the node with the most broken links, and leaves out either that node or all
/// nodes at their other ends. Its first result is the greedy one. It then looks for a better one
/// within `ConnectivityLimits.searchStepsMax`.
package struct ServingMajority {
    private let nodeCount: Int
    private let links: [BrokenLink]
    private let alive: Set<NodeID>
    private let inService: Set<NodeID>
    private let storing: Set<NodeID>
    /// The live nodes whose role is to serve clients.
    private let withClients: Set<NodeID>
    private var best: (nodes: Set<NodeID>, rank: [Int])?
    private var stepsLeft = ConnectivityLimits.searchStepsMax

    /// Returns the empty set if there is no such majority. `links` are the broken links among
    /// `nodes`.
    package static func choose(
        among nodes: Set<NodeID>, without links: [BrokenLink], in nodeRegistry: NodeRegistry,
        systemVoters: [NodeID] = []
    ) -> Set<NodeID> {
        let total = nodes.union(systemVoters).count { !nodeRegistry.isFront($0) }
        var search = ServingMajority(nodes, of: total, links, nodeRegistry)
        search.visit(nodes, links)
        guard let best = search.best?.nodes else { return [] }
        // Nodes that are still opening their links must not stop those that serve.
        let hasAllAlive = !search.alive.isEmpty && search.alive.isSubset(of: best)
        return search.isMajority(best) || hasAllAlive ? best : []
    }

    private init(
        _ nodes: Set<NodeID>, of total: Int, _ links: [BrokenLink], _ nodeRegistry: NodeRegistry
    ) {
        nodeCount = total
        self.links = links
        alive = nodes.filter { nodeRegistry[$0]?.isOver == false }
        inService = nodes.filter { nodeRegistry[$0]?.isInService == true }
        storing = nodes.filter { !nodeRegistry.isFront($0) }
        withClients = alive.filter { nodeRegistry[$0]?.role != .store }
    }

    private func isMajority(_ nodes: Set<NodeID>) -> Bool {
        2 * storing.count(where: nodes.contains) > nodeCount
    }

    private mutating func visit(_ nodes: Set<NodeID>, _ earlier: [BrokenLink]) {
        guard best == nil || stepsLeft > 0 else { return }
        stepsLeft -= earlier.count
        let broken = earlier.filter { nodes.contains($0.from) && nodes.contains($0.to) }
        var otherEnds: [NodeID: Set<NodeID>] = [:]
        for link in broken {
            otherEnds[link.from, default: []].insert(link.to)
            otherEnds[link.to, default: []].insert(link.from)
        }
        let worst = otherEnds.max { order(of: $0.key, $0.value) < order(of: $1.key, $1.value) }
        guard let worst else { return consider(nodes) }
        visit(nodes.subtracting([worst.key]), broken)
        visit(nodes.subtracting(worst.value), broken)
    }

    /// Fenced nodes are left out first, so that even a search that is cut short finds the majority
    /// that already serves.
    private func order(of node: NodeID, _ otherEnds: Set<NodeID>) -> (Int, Int, NodeID) {
        (alive.contains(node) ? 0 : 1, otherEnds.count, node)
    }

    private mutating func consider(_ nodes: Set<NodeID>) {
        stepsLeft -= links.count
        // If a link fails in one direction, the likelier cause is the node that does not hear.
        let unheard = links.count { nodes.contains($0.to) }
        let keepsClients = 2 * withClients.count(where: nodes.contains) >= withClients.count
        let (live, stores) = (nodes.intersection(alive), nodes.intersection(storing))
        let merits: [Int] = [
            isMajority(nodes) ? 1 : 0, keepsClients ? 1 : 0, live.count(where: stores.contains),
            live.count, nodes.intersection(inService).count, stores.count, nodes.count, -unheard,
        ]
        // Lower IDs win a tie, whatever the order of the search.
        let rank = merits + nodes.sorted().map { -Int(clamping: $0.rawValue) }
        if best?.rank.lexicographicallyPrecedes(rank) != false { best = (nodes, rank) }
    }
}
