import Base
import Broker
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
            worker.linkOpened(to: node, epoch)
            sendTicketSecrets(to: node, includingOthers: true)
        case .ended(let node, let epoch): worker.linkEnded(to: node, epoch)
        case .isHandshakeDone(let node, let address): worker.nodeAddressLearned(node, from: address)
        case .turnedAway(let hello, let verdict):
            if verdict == .outdated, let hello {
                worker.recordOldEpoch(of: hello.identity.address.node)
            }
            if verdict == .foreignCluster, let hello, hello.identity.cluster != ClusterID.none {
                worker.recordCallFromOtherCluster(now: loop.now)
            }
            // A joining node is always rejected at first, which is not an error.
            // Nor is a link that was meant for the previous front node at this address.
            if verdict == .wrongNode, let hello,
                options.isFront || worker.host.nodeRegistry.isFront(hello.target)
            {
                return
            }
            let peer = hello?.address?.description ?? "an unknown peer"
            if verdict == .limit, let obstacle = worker.joinObstacle {
                options.notice("join of \(peer) refused: waiting for \(obstacle)")
            } else if verdict == .version, let hello, let own = links?.versions {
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
            admit(.storing(hello.identity.address.node), from: address)
        case .admissionRequested(let request, let address):
            admit(.front(request), from: address)
        case .refusedBy(let node, let verdict, _):
            guard worker.heeds(node) else { return }
            if verdict == .removed { endMembership() }
            if verdict == .outdated, !options.isFront {
                options.store?.retire(after: .outdated(by: node))
            }
        case .unreachable(let node, let failure):
            guard loop.worker == WorkerIndex(0), failure != .replaced else { return }
            worker.describeLinkFailure(to: node, "\(failure)").map(options.notice)
        case .misaddressed, .admissionResponded: break
        }
    }

    func admitsJoiners() -> Bool {
        worker.beginTurn(now: loop.now, wallTime: loop.wallTime)
        return worker.joinObstacle == nil
    }

    private func admit(_ joiner: Joiner, from address: ListenAddress) {
        guard let obstacle = worker.nodeRequestedJoin(joiner, from: address) else { return }
        options.notice("join of \(address) refused: waiting for \(obstacle)")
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
        if loop.worker == WorkerIndex(0), let own = nodeRegistry[options.node] {
            markDirectory(own, before: nodeRegistryLinks.nodeRegistry[options.node])
        }
        nodeRegistryLinks.follow(worker.host, links, besides: options.node)
        remember(nodeRegistry)
        if loop.worker == WorkerIndex(0) {
            options.peerDirectory.follow(nodeRegistry)
            options.peerDirectory.reportDisks(to: options.load)
        }
        guard let own = nodeRegistry[options.node] else { return }
        switch own.standing {
        case .leaves: isLeaving = true
        case .left: if !own.isRejoining { options.departure?.end() }
        case .gone: endMembership()
        case .stays: break
        }
    }

    /// A front node is removed whenever it is declared dead, and simply joins again.
    private func endMembership() { options.isFront ? options.nodeWasFenced() : options.isRemoved() }

    /// Saves what the next start needs, if that start joins under a new identity.
    private func markDirectory(_ own: NodeRegistry.Node, before old: NodeRegistry.Node?) {
        if own.isRejoining, own.standing == .left, old?.standing != .left {
            options.store?.markDisposable(isDrained: own.isDrained) { [options] in
                options.mustRejoin("other nodes have taken over this node's replicas")
            }
        } else if options.isFront, own.isDrained != old?.isDrained {
            options.store?.markDisposable(isDrained: own.isDrained) {}
        }
    }

    /// Called about once a second on the first loop.
    func reviewCluster() {
        guard let links else { return }
        worker.reviewCluster(hasLink: links.isReachable)
        worker.describeBlockedGossip(hasLink: links.isReachable).forEach(options.notice)
        guard options.isFront else { return }
        let (registry, view) = (worker.host.nodeRegistry, worker.host.clusterView)
        if let plan = options.cluster {
            options.search?.setSearching(view.lacksStores(of: registry), plan, waking: loop.handle)
        }
        if let copies = options.store?.metrics,
            copies.hasConflict || worker.isAheadOfStores(outdated: copies.outdatedPeers)
        {
            options.mustRejoin("the stores have gone back to a state before this front node's")
        } else if worker.shouldRejoin(registry, view, now: loop.now) {
            options.mustRejoin("this front node cannot reach a serving majority")
        }
    }

    /// Saves the addresses of the nodes that store data to disk. Runs on the first loop only.
    private func remember(_ nodeRegistry: NodeRegistry) {
        let nodes = nodeRegistry.nodes.filter { $1.standing != .gone && $1.role.storesData }
            .compactMapValues(\.address)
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
            let registry = worker.host.nodeRegistry
            let isMember = response.cluster == options.cluster?.cluster
            if options.isFront, worker.host.clusterView.lacksStores(of: registry),
                !isMember || registry[response.node] == nil
            {
                options.mustRejoin("this front node's seeds name a node that it does not know")
            } else if isMember {
                worker.recordUnlinkedSeed(response.node, now: loop.now)
                worker.nodeAddressLearned(response.node, from: response.address)
            }
        }
    }

    /// If the node is leaving, notifies the cluster once none of its loops has a range that needs
    /// its vote.
    func leaveIfPossible() {
        guard isLeaving, !hasLeft, worker.hasHandedOver else { return }
        hasLeft = true
        guard options.departure?.pass() == true else { return }
        worker.proposeNodeLeft()
        // Proposals are sent at the end of a turn, so request one.
        loop.requestTurn()
    }
}
