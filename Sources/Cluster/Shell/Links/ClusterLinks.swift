import Base
import EventLoops

/// What the loops of a node need to speak with other nodes: the same for all of them.
package struct ClusterLinks: Sendable {
    /// This node and this life of it.
    package var node: NodeID
    package var epoch: LivenessEpoch
    package var cluster: ClusterID
    /// What the listener for links is called.
    package var name = "links"
    /// Where this node listens for links: one more listener of its workers, behind all others.
    package var listener: ListenerOptions
    /// Where the other nodes do.
    package var peers: [NodeID: ListenerAddress]
    package var options = LinkOptions()
    package var tls: LinkTLS?

    package init(
        node: NodeID, epoch: LivenessEpoch, cluster: ClusterID, listener: ListenerOptions,
        peers: [NodeID: ListenerAddress]
    ) {
        self.node = node
        self.epoch = epoch
        self.cluster = cluster
        self.listener = listener
        // A node serves clients when it has found the others, not before; and while it sends its
        // clients away, others may still need it.
        self.listener.isAlwaysOpen = true
        self.peers = peers
    }

    /// The links of one loop, on its thread; they are opened at once.
    package func open(
        on loop: EventLoop, owner: any LinkOwner, framing: LinkMailFraming
    ) -> LinkEndpoint {
        let endpoint = LinkEndpoint(
            loop: loop, owner: owner, node: node, incarnation: epoch, cluster: cluster,
            framing: framing, options: options, tls: tls)
        for (node, address) in peers.sorted(by: { $0.key < $1.key }) {
            endpoint.setPeer(node, at: address)
        }
        return endpoint
    }
}
