import Base
import Cluster
import EventLoops

/// Keeps a loop's links in line with the roster: one to each node that belongs to the cluster.
package struct NodeRegistryLinks {
    /// What the links follow now.
    private var nodeRegistry = NodeRegistry()
    /// Where nodes have greeted from last, until the roster says so too: after a start it tells of
    /// earlier times first.
    private var isHandshakeDone: [NodeID: ListenAddress] = [:]

    package init() {}

    package mutating func follow(_ update: NodeRegistry, _ links: LinkEndpoint, besides own: NodeID)
    {
        guard update.version >= nodeRegistry.version else { return }
        let old = nodeRegistry
        nodeRegistry = update
        for (node, known) in update.nodes.sorted(by: { $0.key < $1.key }) where node != own {
            if known.standing == .gone {
                isHandshakeDone[node] = nil
                links.ban(node)
            } else if let address = known.address, address != old[node]?.address {
                if isHandshakeDone[node] == address { isHandshakeDone[node] = nil }
                links.setPeer(node, at: ListenerAddress(isHandshakeDone[node] ?? address))
            }
        }
    }

    package mutating func follow(_ moved: MovedNode, _ links: LinkEndpoint) {
        let known = nodeRegistry[moved.node]
        if known?.standing == .gone { return }
        isHandshakeDone[moved.node] = known?.address == moved.address ? nil : moved.address
        links.setPeer(moved.node, at: ListenerAddress(moved.address))
    }
}
