import Base
import Inbox
import KV

/// Other nodes: what a worker owes to a new leader, and what it no longer waits for.
extension Worker {
    /// This life of a node gets what is sent from now on: a link to it is open, or the log says
    /// that it has begun.
    package func peerChanged(_ node: NodeID, to epoch: LivenessEpoch) {
        if cluster.peerStarted(node, epoch) { forgetDeliveries(of: node) }
    }

    /// A life of a node is over, or has forgotten this one; nil if none was known.
    package func peerEnded(_ node: NodeID, _ epoch: LivenessEpoch?) {
        cluster.peerEnded(node, epoch)
        forgetDeliveries(of: node)
    }

    /// What a process had not acknowledged it never will, and its sessions have gone: nobody waits
    /// for them any more. What their groups may give to others goes there.
    private func forgetDeliveries(of node: NodeID) {
        var lost = awaited.removeAll(from: node)
        // In the order of sending: that of a table differs from run to run.
        let open = deferred.filter { $0.key.address.node == node }.sorted {
            ($0.key.address.worker.rawValue, $0.key.number)
                < ($1.key.address.worker.rawValue, $1.key.number)
        }
        lost += open.map(\.value)
        deferred = deferred.filter { $0.key.address.node != node }
        metrics.deliveriesLost &+= UInt64(lost.count)
        admin.peerLost(node)
        groupOrder.busyMembers = groupOrder.busyMembers.filter { $0.address.node != node }
        for one in lost {
            if let message = one.message { returnToGroup(message, of: one.tracker) }
            fanOutLegDone(one.tracker)
        }
    }

    /// The log says whose life has begun and whose is over. The link to a new one may open later,
    /// and one may still stand to a process that does not know of its end.
    func recordLiveness() {
        if host.isOver { port.nodeWasFenced() }
        // A roster of before this life may name lives that have ended since.
        guard host.isKnown else { return }
        for (node, life) in host.nodeRegistry.nodes.sorted(by: { $0.key < $1.key })
        where node != address.node {
            let known = cluster.epoch(of: node)
            if let known, known > life.ended { continue }
            if known != nil || life.isOver, !cluster.isLost(node) {
                peerEnded(node, life.ended)
            }
            if !life.isOver { peerChanged(node, to: life.epoch) }
        }
    }

    // MARK: Owners of client ids

    /// A new leader of an inbox range wants to know who owns a client id of it.
    func announceOwners(_ body: RawSpan) {
        guard var wanted = try? OwnerResyncRequest(body) else {
            metrics.damagedFrames &+= 1
            return
        }
        guard cluster.accept(wanted, client) else { return }
        // An answer of the last leader may have come with the same mail: whom it made an owner is
        // announced too.
        drainCompletions()
        if !wanted.isRelayed {
            wanted.isRelayed = true
            for worker in 0..<host.workers where WorkerIndex(UInt16(worker)) != address.worker {
                let other = WorkerAddress(node: address.node, worker: WorkerIndex(UInt16(worker)))
                sendBuffer.send(.ownerResyncRequest, to: other) { wanted.encode(into: &$0) }
            }
        }
        for index in 0..<sessions.cellCount {
            guard let session = sessions.session(at: index) else { continue }
            // A closed connection whose peer does not read its end may be there for long after its
            // client id has gone to another.
            guard session.pointee.phase != .closing, session.pointee.ownerEpoch != .none,
                belongs(session, to: wanted.bounds)
            else { continue }
            announce(owner(session, Int32(index)), of: session, wanted)
            // The last leader may have finished their fan-out without saying so.
            askOutcome(session, Int32(index))
        }
        for owner in departing.values.sorted(by: { $0.connectionToken < $1.connectionToken }) {
            announce(owner, wanted)
        }
        client.repeatQueries(to: .inbox, in: wanted.bounds)
        sendBuffer.send(.ownerResyncDone, to: wanted.leader) { writer in
            OwnerResyncDone(range: wanted.range, term: wanted.term, workers: UInt16(host.workers))
                .encode(into: &writer)
        }
    }

    /// Of hundreds of thousands of sessions few are asked for: this allocates nothing.
    private func belongs(
        _ session: UnsafeMutablePointer<Session>, to bounds: KeyBounds
    ) -> Bool {
        let bucket = tenants.name(of: session.pointee.tenant).withUnsafeBytes {
            KeySchema.bucket(tenant: $0, id: session.pointee.names.clientID)
        }
        return InboxKeys.withRoutingKey(bucket) { bounds.contains($0) }
    }

    private func announce(
        _ owner: OwnerAnnounceMessage, of session: UnsafeMutablePointer<Session>? = nil,
        _ wanted: OwnerResyncRequest
    ) {
        let key = InboxKeys.routingKey(owner.session)
        guard wanted.bounds.contains(key) else { return }
        func tell(_ kind: KV.MessageKind, _ write: (inout ByteWriter) -> Void) {
            sendBuffer.send(kind, to: wanted.leader) { writer in
                MachineMessage.encodeHead(
                    range: wanted.range, boundaryVersion: 0, key: key.span.bytes, into: &writer)
                write(&writer)
            }
        }
        tell(.ownerAnnounce) { owner.encode(into: &$0) }
        // What was pushed, and how much more may be, the last leader took with it.
        if let session, let credit = credit(session, restarts: true) {
            session.pointee.cold?.stored?.leader = wanted.leader
            tell(.inboxCredit) { credit.encode(into: &$0) }
        }
    }
}
