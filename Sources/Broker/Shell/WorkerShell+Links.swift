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

    func linkReceived(_ block: UnsafeRawBufferPointer, from place: Place) {
        worker.beginTurn(now: loop.now, wallTime: loop.wallTime)
        worker.mail(block, from: place)
    }

    func linkEvent(_ event: LinkEvent) {
        worker.beginTurn(now: loop.now, wallTime: loop.wallTime)
        switch event {
        case .reachable(let node, let epoch):
            worker.peerChanged(node, to: epoch)
            worker.tellRoster(to: node)
        case .ended(let node, let epoch):
            // What waited for room was for the process that has ended.
            for block in worker.outbox.blocks where block.place.node == node {
                block.empty()
            }
            worker.peerEnded(node, epoch)
        case .greeted(let node, let address): worker.nodeGreeted(node, from: address)
        case .turnedAway(let hello, let verdict):
            // A node that joins is turned away at first, and that is no fault.
            if verdict != .unknownNode, hello?.identity.cluster != ClusterID.none {
                let peer = hello?.address?.description ?? "an unknown peer"
                options.notice("link from \(peer) refused: \(verdict)")
            }
            guard verdict == .unknownNode, let hello, let address = hello.address else { return }
            worker.nodeKnocked(hello.identity.place.node, from: address)
        case .refusedBy(_, let verdict, _): if verdict == .removed { options.isRemoved() }
        case .unreachable(let node, let failure):
            guard loop.worker == WorkerIndex(0), failure != .replaced else { return }
            options.notice("no link to node \(node.rawValue): \(failure)")
        case .misaddressed: break
        }
    }

    /// False if the link has no room: the block stays, grows, and is tried again. Publishers that
    /// wait for an answer send no more meanwhile, and QoS 0 is dropped by `backlog`.
    func sendLinked(_ block: Outbox.Block) -> Bool {
        guard let links else { return true }
        switch links.send(block.bytes.bytes, to: block.place, .lasting) {
        case .taken, .unknownPeer, .tooLarge, .dropped: return true
        case .full: return false
        }
    }

    // MARK: Who belongs to the cluster

    func rosterChanged(_ roster: Roster) {
        guard let links else { return }
        rosterLinks.follow(roster, links, besides: options.node)
        // A roster of before this life may name lives that have ended since.
        if worker.host.isKnown {
            for node in roster.living where node != options.node {
                if let life = roster[node] { links.meet(node, life.epoch) }
            }
        }
        remember(roster)
        if loop.worker == WorkerIndex(0) { forgetRemoved(roster) }
        switch roster[options.node]?.standing {
        case .leaves: isLeaving = true
        case .left: options.departure?.end()
        case .gone: options.isRemoved()
        case .stays, nil: break
        }
    }

    /// Gossip remembers removed nodes for a day, as dead ones: they are no members that are down.
    private func forgetRemoved(_ roster: Roster) {
        for (node, entry) in roster.nodes where entry.standing == .gone {
            options.neighbours[node] = nil
        }
        options.load.noteOthers(areFull: options.neighbours.haveFullDisks)
    }

    /// The first loop keeps on disk where the nodes are.
    private func remember(_ roster: Roster) {
        let nodes = roster.nodes.filter { $0.value.standing != .gone }.compactMapValues(\.address)
        guard loop.worker == WorkerIndex(0), let store = options.store, !nodes.isEmpty,
            nodes != rememberedNodes
        else { return }
        rememberedNodes = nodes
        store.remember(nodes)
    }

    func nodeMoved(_ moved: MovedNode) {
        if let links { rosterLinks.follow(moved, links) }
    }

    /// A link that works stays as it is: a seed may be a second address of the same node.
    func followSeeds() {
        guard loop.worker == WorkerIndex(0), let links, let search = options.search else { return }
        for answer in search.take() where !links.isReachable(answer.node) {
            worker.nodeGreeted(answer.node, from: answer.address)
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
