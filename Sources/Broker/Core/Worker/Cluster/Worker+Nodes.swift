import Base
import Inbox
import KV

/// Reacts to changes on other nodes: re-announces client ID owners to a new leader, and stops
/// waiting for nodes that are gone.
extension Worker {
    package func linkOpened(to node: NodeID, _ epoch: LivenessEpoch) {
        peerChanged(node, to: epoch)
        services.cluster.membership.recordLink(to: node, epoch)
        services.cluster.fronts.recordLink(to: node)
        sendNodeRegistry(to: node)
    }

    /// Also discards the mail that was waiting for room, because it was addressed to the process
    /// that has stopped.
    package func linkEnded(to node: NodeID, _ epoch: LivenessEpoch?) {
        for block in sendBuffer.blocks where block.address.node == node { block.empty() }
        peerEnded(node, epoch)
    }

    /// Records that messages to `node` now go to its process with this epoch. Called when a link to
    /// that process opens, or when the log shows that the epoch has begun.
    package func peerChanged(_ node: NodeID, to epoch: LivenessEpoch) {
        // An excluded node keeps running after its fence, so its link may reopen.
        if let known = host.nodeRegistry[node], known.ended >= epoch, services.cluster.isLost(node)
        {
            return
        }
        if services.cluster.epoch(of: node) != epoch {
            client.checkLanes(afterRestartOf: node, now: now)
        }
        reviewOffers()
        if services.cluster.peerStarted(node, epoch) { forgetRequests(to: node) }
    }

    /// Records that the node's process with this epoch has been fenced, or has dropped its state
    /// about this node. `epoch` is nil if none was known.
    package func peerEnded(_ node: NodeID, _ epoch: LivenessEpoch?) {
        services.cluster.peerEnded(node, epoch)
        forgetRequests(to: node)
    }

    /// Applies the node epochs from the node registry: which have begun and which are fenced. The
    /// link to a new epoch may open later, and a link may still be open to a process that does not
    /// know it has been fenced.
    func applyNodeEpochs() {
        // A registry from before this node's current epoch may list epochs that have since been
        // fenced.
        guard host.isKnown else { return }
        router.learnRetainedWriters()
        let view = host.clusterView
        for (node, entry) in host.nodeRegistry.nodes.sorted(by: { $0.key < $1.key })
        where node != address.node {
            // A process that died before its epoch was registered is never fenced. It has had no
            // clients, and must not keep the deliveries for its predecessor's sessions waiting.
            if entry.isOver, view.service == .serving, view.unreachable.contains(node) {
                services.cluster.setAsideEpoch(of: node, after: entry.ended)
            } else if let epoch = services.cluster.takeEpochSetAside(of: node) {
                peerChanged(node, to: epoch)
            }
            let known = services.cluster.epoch(of: node)
            if let known, known > entry.ended { continue }
            if known != nil || entry.isOver, !services.cluster.isLost(node) {
                peerEnded(node, entry.ended)
            }
            if !entry.isOver { peerChanged(node, to: entry.epoch) }
        }
    }

    // MARK: Client ID owners

    /// Handles an owner resync request: the new leader of an inbox range asks which connections own
    /// client IDs in that range.
    func announceOwners(_ body: RawSpan) {
        guard var wanted = try? OwnerResyncRequest(body) else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        guard services.cluster.accept(wanted, client, now: now) else { return }
        host.renewNodeRegistry(for: wanted)
        // The response releases the client IDs of this node's earlier process, whose messages may
        // be in flight until its fence. The leader repeats its request.
        guard host.isKnown else { return }
        // A response from the previous leader may have arrived in the same mail. Process it first,
        // so that any connection that it made an owner is announced too.
        drainCompletions()
        if !wanted.isRelayed {
            wanted.isRelayed = true
            for worker in 0..<host.workers where WorkerIndex(UInt16(worker)) != address.worker {
                let other = WorkerAddress(node: address.node, worker: WorkerIndex(UInt16(worker)))
                sendBuffer.send(.ownerResyncRequest, to: other) { wanted.encode(into: &$0) }
            }
        }
        guard services.cluster.ownerScans.begin(wanted, now: now) else { return }
        client.repeatQueries(to: .inbox, in: wanted.bounds)
        _ = continueOwnerScans()
    }

    /// Announces this turn's share of the owners. Returns true if more remain.
    func continueOwnerScans() -> Bool {
        while let step = services.cluster.ownerScans.next(
            services.sessions, services.tenants, now: now)
        {
            switch step {
            case .announce(let session, let wanted):
                announce(connectionHandler.owner(session), of: session, wanted)
                // The previous leader may have finished the fan-out of this session's QoS 2
                // publishes without reporting the outcome.
                router.queryOutcome(session)
            case .finish(let wanted):
                // These include the connections that closed before the scan reached them.
                for owner in router.departingOwners { announce(owner, wanted) }
                groupHandler.claimLeases(wanted)
                groupHandler.regrantGroups(isTimer: false)
                let done = OwnerResyncDone(
                    range: wanted.range, term: wanted.term, workers: UInt16(host.workers))
                sendBuffer.send(.ownerResyncDone, to: wanted.leader) { done.encode(into: &$0) }
            }
        }
        return !services.cluster.ownerScans.isEmpty
    }

    private func announce(
        _ owner: OwnerAnnounceMessage, of session: SessionHandle? = nil,
        _ wanted: OwnerResyncRequest
    ) {
        let key = InboxKeys.routingKey(owner.session)
        guard wanted.bounds.contains(key) else { return }
        services.respond(to: wanted, .ownerAnnounce, key: key) { owner.encode(into: &$0) }
        if let stored = session?.pointee.stored {
            stored.senders.leaderChanged(to: wanted.leader)
        } else {
            session?.pointee.cold?.handshake.senders.leaderChanged(to: wanted.leader)
        }
        // Only the previous leader knew what had been pushed and how much credit was left, so
        // restart the credit.
        if let session, let credit = deliverer.credit(session, restarts: true) {
            services.respond(to: wanted, .inboxCredit, key: key) { credit.encode(into: &$0) }
        }
    }

    /// Ends all that waits for a response from a node's process, which is gone.
    private func forgetRequests(to node: NodeID) {
        admin.peerLost(node)
        sendBuffer.offers.removeAll { $0 == node }
        router.forgetDeliveries(of: node)
    }
}
