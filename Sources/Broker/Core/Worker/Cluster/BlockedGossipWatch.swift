import Base

/// Notices the nodes that answer on their links and not to gossip, as behind a firewall that passes
/// only TCP.
///
/// Owned by the first worker, with at most one count for each node. Gossip over TCP revives such a
/// node from time to time, so a count falls more slowly than it rises.
struct BlockedGossipWatch {
    private static let rise = 4
    /// About 15 s. A node that has really stopped loses its link well before that.
    private static let reportedCount = 15 * rise

    private var counts: [NodeID: Int] = [:]
    private var reported: Set<NodeID> = []

    /// Call about once a second with the nodes that have a link. Returns those to report.
    mutating func review(_ linked: [NodeID], isSilent: (NodeID) -> Bool) -> [NodeID] {
        let earlier = exchange(&counts, with: [:])
        for node in linked {
            let count = earlier[node, default: 0] + (isSilent(node) ? Self.rise : -1)
            if count > 0 { counts[node] = min(count, Self.reportedCount) }
        }
        reported = reported.filter { counts[$0] != nil }
        return linked.filter { counts[$0] == Self.reportedCount && reported.insert($0).inserted }
    }
}
