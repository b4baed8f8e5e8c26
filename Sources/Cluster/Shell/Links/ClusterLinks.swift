import Base
import EventLoops

/// The link configuration that all loops of a node share.
package struct ClusterLinks: Sendable {
    /// This node's ID and epoch.
    package var node: NodeID
    package var epoch: LivenessEpoch
    package var cluster: ClusterID
    /// The name of the links listener.
    package var name = "links"
    /// The links listener. It is added to the workers' listeners after all others.
    package var listener: ListenerOptions
    /// The links addresses of the other nodes.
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
        // Keep this listener open at all times. A node must reach its peers before it serves
        // clients, and its peers may still need it while it disconnects its clients.
        self.listener.isAlwaysOpen = true
        self.peers = peers
    }

    /// Creates one loop's links and starts connecting them. Must be called on that loop's thread.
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
