import Base
import Cluster
import EventLoops
import KV

/// The way to workers of other nodes.
extension WorkerShell: LinkOwner {
    // A worker opens no connections but links.
    func connected(_ connection: ConnectionID) { links?.connected(connection) }
    func connectFailed(_ connection: ConnectionID, _ failure: ConnectFailure) {
        links?.connectFailed(connection, failure)
    }

    func linkReceived(_ block: UnsafeRawBufferPointer, from address: WorkerAddress) {
        worker.beginTurn(now: loop.now, wallTime: loop.wallTime)
        worker.mail(block, from: address)
    }

    func linkEvent(_ event: LinkEvent) {
        worker.beginTurn(now: loop.now, wallTime: loop.wallTime)
        switch event {
        case .reachable(let node, let epoch):
            worker.peerChanged(node, to: epoch)
            worker.sendNodeRegistry(to: node)
        case .ended(let node, let epoch):
            // What waited for room was for the process that has ended.
            for block in worker.sendBuffer.blocks where block.address.node == node {
                block.empty()
            }
            worker.peerEnded(node, epoch)
        case .isHandshakeDone(let node, let address): worker.nodeHandshakeDone(node, from: address)
        case .turnedAway(let hello, let verdict):
            // A node that joins is turned away at first, and that is no fault.
            if verdict != .unknownNode, hello?.identity.cluster != ClusterID.none {
                let peer = hello?.address?.description ?? "an unknown peer"
                options.notice("link from \(peer) refused: \(verdict)")
            }
            guard verdict == .unknownNode, let hello, let address = hello.address else { return }
            worker.nodeKnocked(hello.identity.address.node, from: address)
        case .refusedBy(_, let verdict, _): if verdict == .removed { options.isRemoved() }
        case .unreachable(let node, let failure):
            guard loop.worker == WorkerIndex(0), failure != .replaced else { return }
            options.notice("no link to node \(node.rawValue): \(failure)")
        case .misaddressed: break
        }
    }

    /// False if the link has no room: the block stays, grows, and is tried again. Publishers that
    /// wait for an answer send no more meanwhile, and QoS 0 is dropped by `backlog`.
    func sendLinked(_ block: SendBuffer.Block) -> Bool {
        guard let links else { return true }
        switch links.send(block.bytes.bytes, to: block.address, .lasting) {
        case .taken, .unknownPeer, .tooLarge, .dropped: return true
        case .full: return false
        }
    }

    // MARK: Who belongs to the cluster

    func nodeRegistryChanged(_ nodeRegistry: NodeRegistry) {
        guard let links else { return }
        nodeRegistryLinks.follow(nodeRegistry, links, besides: options.node)
        // A roster of before this life may name lives that have ended since.
        if worker.host.isKnown {
            for node in nodeRegistry.alive where node != options.node {
                if let life = nodeRegistry[node] { links.meet(node, life.epoch) }
            }
        }
        remember(nodeRegistry)
        if loop.worker == WorkerIndex(0) { forgetRemoved(nodeRegistry) }
        switch nodeRegistry[options.node]?.standing {
        case .leaves: isLeaving = true
        case .left: options.departure?.end()
        case .gone: options.isRemoved()
        case .stays, nil: break
        }
    }

    /// Gossip remembers removed nodes for a day, as dead ones: they are no members that are down.
    private func forgetRemoved(_ nodeRegistry: NodeRegistry) {
        for (node, entry) in nodeRegistry.nodes where entry.standing == .gone {
            options.peerDirectory[node] = nil
        }
        options.load.recordOthers(areFull: options.peerDirectory.haveFullDisks)
    }

    /// The first loop keeps on disk where the nodes are.
    private func remember(_ nodeRegistry: NodeRegistry) {
        let nodes = nodeRegistry.nodes.filter { $0.value.standing != .gone }.compactMapValues(
            \.address)
        guard loop.worker == WorkerIndex(0), let store = options.store, !nodes.isEmpty,
            nodes != rememberedNodes
        else { return }
        rememberedNodes = nodes
        store.remember(nodes)
    }

    func nodeMoved(_ moved: MovedNode) {
        if let links { nodeRegistryLinks.follow(moved, links) }
    }

    /// A link that works stays as it is: a seed may be a second address of the same node.
    func followSeeds() {
        guard loop.worker == WorkerIndex(0), let links, let search = options.search else { return }
        for response in search.take() where !links.isReachable(response.node) {
            worker.nodeHandshakeDone(response.node, from: response.address)
        }
    }

    /// The node is to leave: the cluster is told once none of its loops has a range that needs its
    /// vote.
    func leaveIfPossible() {
        guard isLeaving, !hasLeft, worker.host.isReady, worker.host.votesNowhere else { return }
        hasLeft = true
        guard options.departure?.pass() == true else { return }
        worker.tellNodeLeft()
        // What was proposed goes with the end of a turn.
        loop.requestTurn()
    }
}
