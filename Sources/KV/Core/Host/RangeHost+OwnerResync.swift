import Base

/// Owner resync: a new inbox leader rebuilds its table of client ID owners, which is not
/// replicated. `OwnerResync` tracks the progress, and this extension sends and receives for it.
///
/// ```
///  leader --ownerResyncRequest--> first worker of each live node --> its other workers
///  leader <--ownerAnnounce ... ownerAnnounce, ownerResyncDone-- every worker
/// ```
extension RangeHost {
    /// Starts an owner resync. A new leader does not know which connections own the client IDs of
    /// transient sessions, so it serves no query until every worker of every live node has
    /// announced them.
    func beginOwnerResync(_ replica: RangeReplica) {
        guard replica.descriptor.id.store == .inbox, isShared(replica) || replica.ownerResync != nil
        else { return }
        replica.ownerResync = OwnerResync(term: replica.descriptor.leaderTerm, startedAt: now)
        leasesDue = .zero
    }

    /// Makes the next leadership of a standalone node's replica start with a resync. Such a node
    /// needs none at its start, when it has no connections. It does need one for a replica that
    /// appears later, such as the upper half of a split, or that is elected again.
    func requireOwnerResync(_ replica: RangeReplica) {
        guard replica.descriptor.id.store == .inbox, consensus != nil, !isShared(replica) else {
            return
        }
        replica.ownerResync = OwnerResync(term: 0, startedAt: now)
    }

    /// Ends the resync if it is done. Otherwise repeats the request, when one is due, to the nodes
    /// that have not responded.
    func advanceOwnerResync(_ replica: RangeReplica) {
        guard replica.isLeading, let resync = replica.ownerResync else { return }
        let isStandalone = !isShared(replica)
        let isDone =
            isStandalone
            ? resync.isComplete(address.node)
            : resync.isDone(in: nodeRegistry, knownAt: nodeRegistryKnownAt)
        if isDone {
            replica.ownerResync = nil
            replica.machine.ownerResyncChanged(isRunning: false, output: output)
            return processOutput(replica)
        }
        guard replica.ownerResync?.takeDueRequest(at: now) == true else { return }
        let request = OwnerResyncRequest(
            range: replica.descriptor.id, bounds: replica.descriptor.bounds, term: resync.term,
            leader: address, isRelayed: false)
        for node in isStandalone ? [address.node] : nodeRegistry.alive
        where !resync.isComplete(node) {
            let firstWorker = WorkerAddress(node: node, worker: WorkerIndex(0))
            sendBuffer.send(.ownerResyncRequest, to: firstWorker) { request.encode(into: &$0) }
            // Shed leadership: another node may be able to reach this one.
            if resync.isStalled(at: now), let consensus {
                sendBuffer.send(.nodeSilent, to: consensus) { $0.append(bigEndian: node.rawValue) }
            }
        }
    }

    /// A resync also needs a lease on `system` that its node requested after it began. If this
    /// worker holds that lease, it does not let new clients wait for the next regular renewal.
    package func renewNodeRegistry(for request: OwnerResyncRequest) {
        guard request.leader.node == address.node, let system = replicaByID[.system] else { return }
        system.lease.renewEarly()
        leasesDue = min(leasesDue, system.lease.renewAt)
    }

    /// Records that the node registry was current at `time`, which may complete a resync.
    func confirmNodeRegistry(at time: Instant) {
        nodeRegistryKnownAt = time
        if replicas.contains(where: { $0.ownerResync != nil }) { leasesDue = .zero }
    }

    /// Handles a worker's `OwnerResyncDone`.
    func takeOwnerResync(_ item: HostItem, of replica: RangeReplica) {
        let bytes = RawSpan(_unsafeBytes: payload(of: item, replica))
        guard let done = try? OwnerResyncDone(bytes),
            replica.ownerResync?.record(done, from: item.from, at: now) == true
        else { return }
        leasesDue = .zero
    }
}
