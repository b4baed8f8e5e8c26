import Base
import KV

/// Notices that this node has probably replaced a member of another cluster: it has no peer, and
/// that cluster's members keep calling its address. A first node that starts on an empty disk
/// bootstraps a cluster of its own, whose messages no client of the real one would get.
///
/// Shared by the loops of a node, because a call and a request to join may reach different ones.
final class OtherClusterWatch: Sendable {
    /// Several times the longest pause between two attempts to open a link.
    private static let memoryTime = Duration.seconds(15)

    private let end = AtomicCells(count: 1)

    func record(at now: Instant) { end.publish(0, (now + Self.memoryTime).nanoseconds) }

    /// What the node waits for before it is ready or admits another node. A node with peers
    /// ignores strangers.
    func obstacle(_ registry: NodeRegistry, now: Instant) -> String? {
        guard now < Instant(nanoseconds: end.load(0)), registry.nodes.count <= 1 else { return nil }
        return "the members of another cluster to stop calling this address; if this node belongs "
            + "there, start it with an empty directory and cluster.join"
    }
}
