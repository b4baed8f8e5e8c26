import Base

/// The working links of a cluster, as one node knows them from the `LinkReport`s.
///
/// A link works if each end hears the other. A node that has sent no report is assumed to hear
/// whoever hears it. Before the cluster exchanges reports, the graph is therefore a star around
/// this node, without broken links. An outdated report is harmless: its author is out of reach, and
/// the current report at the other end of each of its links says so.
///
/// Immutable. Building it takes time quadratic in the number of nodes.
package struct LinkGraph {
    /// The nodes with a path of working links to this one, including this one.
    package private(set) var reachable: Set<NodeID> = []
    /// The first hop towards each reachable node whose own link to this node is broken.
    package private(set) var detours: [NodeID: NodeID] = [:]
    private var heard: [NodeID: Set<NodeID>] = [:]

    init() {}

    /// `reports` includes the report of `own`.
    package init(of own: NodeID, peers: [NodeID], reports: [LinkReport]) {
        for report in reports { heard[report.node] = Set(report.heard) }
        reachable = [own]
        var queue: ArraySlice<NodeID> = [own]
        while let node = queue.popFirst() {
            for peer in peers where !reachable.contains(peer) && isLinked(node, peer) {
                reachable.insert(peer)
                queue.append(peer)
                if node != own { detours[peer] = detours[node] ?? node }
            }
        }
    }

    /// Whether `receiver` has reported that it does not hear `sender`.
    func isBroken(from sender: NodeID, to receiver: NodeID) -> Bool {
        sender != receiver && heard[receiver]?.contains(sender) == false
    }

    private func isLinked(_ one: NodeID, _ other: NodeID) -> Bool {
        (heard[one] != nil || heard[other] != nil) && !isBroken(from: one, to: other)
            && !isBroken(from: other, to: one)
    }

    /// The broken links between these nodes, sorted.
    package func brokenLinks(among nodes: Set<NodeID>) -> [BrokenLink] {
        let sorted = nodes.sorted()
        return sorted.flatMap { sender in
            sorted.filter { isBroken(from: sender, to: $0) }.map {
                BrokenLink(from: sender, to: $0)
            }
        }
    }
}

/// One direction of a link: frames of `from` do not reach `to`.
package struct BrokenLink: Hashable, Sendable {
    package let from: NodeID
    package let to: NodeID

    package init(from: NodeID, to: NodeID) {
        self.from = from
        self.to = to
    }
}
