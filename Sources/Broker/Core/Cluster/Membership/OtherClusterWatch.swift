import Base
import KV

/// Notices that this node has probably replaced a member of another cluster: it has no peer, and
/// that cluster's members keep calling its address. A first node that starts on an empty disk
/// bootstraps a cluster of its own, whose messages no client of the real one would get.
///
/// Owned by one worker, and of constant size.
struct OtherClusterWatch {
    /// Several times the longest pause between two attempts to open a link.
    private static let memoryTime = Duration.seconds(15)

    private var end = Instant.zero

    mutating func record(at now: Instant) { end = now + Self.memoryTime }

    /// Why the node is not ready. A node with peers ignores strangers.
    func obstacle(_ registry: NodeRegistry, now: Instant) -> String? {
        guard now < end, registry.nodes.count <= 1 else { return nil }
        return "the members of another cluster to stop calling this address; if this node belongs "
            + "there, start it with an empty directory and cluster.join"
    }
}
