import Base
import Cluster
import EventLoops

/// The peers of a loop's links. `LinkEndpoint` describes the calls; the simulator has its own.
package protocol LinkPeers {
    func setPeer(_ node: NodeID, at address: ListenAddress)
    func meet(_ node: NodeID, _ incarnation: LivenessEpoch)
    func ban(_ node: NodeID, through epoch: LivenessEpoch)
    func require(_ active: ClusterVersion)
    func offer(_ admissions: [UInt64: FrontAdmission])
}

extension LinkEndpoint: LinkPeers {
    package func setPeer(_ node: NodeID, at address: ListenAddress) {
        setPeer(node, at: ListenerAddress(address))
    }
}

/// Keeps a loop's links consistent with the node registry: one link to each member of the cluster.
package struct NodeRegistryLinks {
    /// The node registry that the links currently reflect.
    package private(set) var nodeRegistry = NodeRegistry()
    /// The address from each node's last handshake, kept until the registry has it too. After a
    /// restart the registry first replays older addresses.
    private var isHandshakeDone: [NodeID: ListenAddress] = [:]

    package init() {}

    /// For a worker, whose links also learn which epochs the cluster has admitted.
    package mutating func follow(_ host: RangeHost, _ links: some LinkPeers, besides own: NodeID) {
        let update = host.nodeRegistry
        follow(update, links, besides: own)
        // A registry from before this node's current epoch may list epochs that have since been
        // fenced.
        guard host.isKnown else { return }
        for node in update.alive where node != own {
            if let life = update[node] { links.meet(node, life.epoch) }
        }
    }

    package mutating func follow(
        _ update: NodeRegistry, _ links: some LinkPeers, besides own: NodeID
    ) {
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
                links.setPeer(node, at: address)
            } else if known.standing == .gone {
                isHandshakeDone[node] = nil
                links.ban(node, through: NodeRegistry.allEpochs)
            } else if let address = known.address, address != old[node]?.address {
                if isHandshakeDone[node] == address { isHandshakeDone[node] = nil }
                links.setPeer(node, at: isHandshakeDone[node] ?? address)
            }
        }
    }

    package mutating func follow(_ moved: MovedNode, _ links: some LinkPeers) {
        let known = nodeRegistry[moved.node]
        // A front node never moves, but the next one may get its ID.
        if known?.standing == .gone || known?.role == .front { return }
        isHandshakeDone[moved.node] = known?.address == moved.address ? nil : moved.address
        links.setPeer(moved.node, at: moved.address)
    }
}
