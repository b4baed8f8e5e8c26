import Base
import Cluster
import EventLoops

/// Keeps a loop's links consistent with the node registry: one link to each member of the cluster.
package struct NodeRegistryLinks {
    /// The node registry that the links currently reflect.
    package private(set) var nodeRegistry = NodeRegistry()
    /// The address from each node's last handshake, kept until the registry has it too. After a
    /// restart the registry first replays older addresses.
    private var isHandshakeDone: [NodeID: ListenAddress] = [:]

    package init() {}

    package mutating func follow(_ update: NodeRegistry, _ links: LinkEndpoint, besides own: NodeID)
    {
        guard update.version >= nodeRegistry.version else { return }
        let old = nodeRegistry
        nodeRegistry = update
        if let active = update.activeVersion { links.require(active) }
        links.offer(update.admissions)
        for (node, known) in update.nodes.sorted(by: { $0.key < $1.key }) where node != own {
            if known.role == .front {
                isHandshakeDone[node] = nil
                if known.ended.rawValue > 0 { links.ban(node, through: known.ended) }
                guard known.standing != .gone, let address = known.address else { continue }
                links.setPeer(node, at: ListenerAddress(address))
            } else if known.standing == .gone {
                isHandshakeDone[node] = nil
                links.ban(node, through: NodeRegistry.allEpochs)
            } else if let address = known.address, address != old[node]?.address {
                if isHandshakeDone[node] == address { isHandshakeDone[node] = nil }
                links.setPeer(node, at: ListenerAddress(isHandshakeDone[node] ?? address))
            }
        }
    }

    package mutating func follow(_ moved: MovedNode, _ links: LinkEndpoint) {
        let known = nodeRegistry[moved.node]
        // A front node never moves, but the next one may get its ID.
        if known?.standing == .gone || known?.role == .front { return }
        isHandshakeDone[moved.node] = known?.address == moved.address ? nil : moved.address
        links.setPeer(moved.node, at: ListenerAddress(moved.address))
    }
}
