import Base
import Cluster
import EventLoops
import KV

/// Sends and receives mail over the links to workers on other nodes.
extension WorkerShell: LinkOwner {
    // Links are the only outgoing connections of a worker.
    func connected(_ connection: ConnectionID) { links?.connected(connection) }
    func connectFailed(_ connection: ConnectionID, _ failure: ConnectFailure) {
        links?.connectFailed(connection, failure)
    }

    func linkReceived(_ block: UnsafeRawBufferPointer, from address: WorkerAddress) {
        worker.beginTurn(now: loop.now, wallTime: loop.wallTime)
        worker.mail(block, from: address, in: links?.incarnation(of: address.node))
    }

    func linkEvent(_ event: LinkEvent) {
        worker.beginTurn(now: loop.now, wallTime: loop.wallTime)
        switch event {
        case .reachable(let node, let epoch):
            worker.peerChanged(node, to: epoch)
            worker.cluster.membership.recordLink(to: node, epoch)
            worker.sendNodeRegistry(to: node)
            sendTicketSecrets(to: node, includingOthers: true)
        case .ended(let node, let epoch):
            // Discard the mail that was waiting for room, because it was addressed to the process
            // that has stopped.
            for block in worker.sendBuffer.blocks where block.address.node == node {
                block.empty()
            }
            worker.peerEnded(node, epoch)
        case .isHandshakeDone(let node, let address): worker.nodeAddressLearned(node, from: address)
        case .turnedAway(let hello, let verdict):
            // A joining node is always rejected at first, which is not an error.
            let peer = hello?.address?.description ?? "an unknown peer"
            if verdict == .version, let hello, let own = links?.versions {
                options.notice("link from \(peer) refused: \(own.conflict(with: hello.versions))")
            } else if verdict == .wrongNode, let hello, hello.identity.cluster != ClusterID.none {
                options.notice(
                    "link from \(peer) refused: wrongNode; it expects node "
                        + "\(hello.target.rawValue) here. "
                        + "If that node's data is lost, use `apus ctl node evict`, or "
                        + "`apus ctl cluster recover` if the cluster has no majority without it")
            } else if verdict != .unknownNode, hello?.identity.cluster != ClusterID.none {
                options.notice("link from \(peer) refused: \(verdict)")
            }
            guard verdict == .unknownNode, let hello, let address = hello.address else { return }
            worker.nodeRequestedJoin(hello.identity.address.node, from: address)
        case .refusedBy(_, let verdict, _): if verdict == .removed { options.isRemoved() }
        case .unreachable(let node, let failure):
            guard loop.worker == WorkerIndex(0), failure != .replaced else { return }
            worker.describeLinkFailure(to: node, "\(failure)").map(options.notice)
        case .misaddressed: break
        }
    }

    /// Sends a block over a link. Returns false if the link has no room; the block then stays in
    /// the send buffer, keeps growing, and is retried. In the meantime, publishers that wait for an
    /// acknowledgement send no more, and QoS 0 is dropped based on `backlog`.
    func sendLinked(_ block: SendBuffer.Block) -> Bool {
        guard let links else { return true }
        switch links.send(block.bytes.bytes, to: block.address, .reliable) {
        case .taken, .unknownPeer, .tooLarge, .dropped: return true
        case .full: return false
        }
    }

    // MARK: Cluster membership

    func nodeRegistryChanged(_ nodeRegistry: NodeRegistry) {
        if loop.worker == WorkerIndex(0), let active = nodeRegistry.activeVersion {
            options.store?.raiseFormat(to: active)
        }
        guard let links else { return }
        nodeRegistryLinks.follow(nodeRegistry, links, besides: options.node)
        // A registry from before this node's current epoch may list epochs that have since been
        // fenced.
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

    /// Drops the metadata of removed nodes. Gossip remembers them as dead for a day, but they must
    /// not count as members that are down.
    private func forgetRemoved(_ nodeRegistry: NodeRegistry) {
        for (node, entry) in nodeRegistry.nodes where entry.standing == .gone {
            options.peerDirectory[node] = nil
        }
        options.load.recordPeerDisks(areFull: options.peerDirectory.haveFullDisks)
    }

    /// Saves the nodes' addresses to disk. Runs on the first loop only.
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

    /// Applies the addresses that were found by contacting the seeds. A working link is left alone,
    /// because a seed may be a second address of the same node.
    func followSeeds() {
        guard loop.worker == WorkerIndex(0), let links, let search = options.search else { return }
        for response in search.take() where !links.isReachable(response.node) {
            worker.nodeAddressLearned(response.node, from: response.address)
        }
    }

    /// If the node is leaving, notifies the cluster once none of its loops has a range that needs
    /// its vote.
    func leaveIfPossible() {
        guard isLeaving, !hasLeft, worker.host.isReady, worker.host.isVoterInNoRange,
            !worker.host.isMovingHome
        else { return }
        hasLeft = true
        guard options.departure?.pass() == true else { return }
        worker.proposeNodeLeft()
        // Proposals are sent at the end of a turn, so request one.
        loop.requestTurn()
    }
}
