import Base

/// Read leases. They let every replica of a range serve queries, so that matching a topic needs no
/// other node.
///
/// ```
///   replica --LeaseRequest--> leader: confirms its leadership with a quorum
///   replica <--LeaseGrant---- leader: command responses now wait for this replica too
///   replica --LeaseRequest (number 0)--> leader: the visible index, sent when it changes
/// ```
/// The leader's own replica requests a lease like any other. A node that belongs to no cluster does
/// not use leases.
extension RangeHost {
    /// Whether every replica of the range serves queries under a read lease.
    func usesReadLeases(_ replica: RangeReplica) -> Bool {
        let store = replica.descriptor.id.store
        return (store == .dist || store == .system) && consensus != nil && isShared(replica)
    }

    /// Whether other nodes have a replica of the range, or may come to have one.
    func isShared(_ replica: RangeReplica) -> Bool { isClustered || !replica.members.isAlone }

    func holdsLease(_ replica: RangeReplica) -> Bool { replica.lease.until > now }

    /// Whether an entry's effect is visible everywhere, so that its response may be sent. On its
    /// own node, an entry is visible as soon as it is applied.
    func isVisible(_ index: UInt64, _ replica: RangeReplica) -> Bool {
        replica.granted.isEmpty || replica.granted.isVisible(index, at: now)
    }

    // MARK: The holder's side

    /// Runs the periodic work that is due: owner resync, liveness, lease renewal, placement and
    /// reports. Called once per turn; cheap when nothing is due.
    func runPeriodicTasks() {
        guard leasesDue <= now else { return }
        leasesDue = .distantFuture
        for replica in replicas {
            let startsAt = min(replica.queries.pacer.startsAt, replica.draft.window.deadline)
            if startsAt <= now { activate(replica) } else { leasesDue = min(leasesDue, startsAt) }
        }
        for replica in replicas where replica.ownerResync != nil {
            advanceOwnerResync(replica)
            if replica.ownerResync != nil {
                leasesDue = min(leasesDue, now + RangeLimits.ownerResyncRepeat)
            }
        }
        for replica in replicas where usesReadLeases(replica) {
            fenceStalledNodes(replica)
            if replica.lease.renewAt <= now { requestLease(replica) }
            if replica.isLeading, !replica.held.isEmpty { release(replica) }
            leasesDue = min(leasesDue, replica.lease.renewAt, nextRelease(replica))
        }
        if placement.isPlacementDue(at: now) { placeReplicas() }
        if placement.isReportDue(at: now) { reportRanges() }
        if verifier.nextDue <= now { runVerifier() }
        leasesDue = min(leasesDue, placement.nextDue, verifier.nextDue)
    }

    private func requestLease(_ replica: RangeReplica) {
        replica.lease.scheduleRenewal(after: now)
        replica.granted.caches.removeIdle(at: now)
        // With no known leader, a new request would only displace an earlier one that may still be
        // granted.
        guard replica.isLeading || replica.leaderNode != nil else { return }
        replica.lease.recordRequest(at: now)
        sendLeaseRequest(replica, number: replica.lease.number)
    }

    private func sendLeaseRequest(_ replica: RangeReplica, number: UInt64) {
        guard let leader = replica.descriptor.leader else { return }
        let index = replica.logIndex
        replica.lease.reportedIndex = index
        sendBuffer.send(.leaseRequest, to: leader) { writer in
            LeaseRequest(
                range: replica.descriptor.id, boundaryVersion: replica.descriptor.boundaryVersion,
                holder: address, epoch: epoch, number: number, appliedIndex: index
            ).encode(into: &writer)
        }
    }

    /// Reports to the leader how far the entries are applied, so that it can release its responses.
    func reportVisibleIndex(_ replica: RangeReplica) {
        guard usesReadLeases(replica), !replica.isLeading else { return }
        if replica.logIndex > replica.lease.reportedIndex { sendLeaseRequest(replica, number: 0) }
    }

    func receiveGrant(_ body: RawSpan, from sender: WorkerAddress) throws(ByteShortage) {
        var reader = ByteReader(body)
        let grant = try LeaseGrant(body, reader: &reader)
        guard let replica = replicaByID[grant.range],
            let askedAt = replica.lease.sendingTime(of: grant.number)
        else { return }
        // An idle range has few entries, and one that an election has delayed would set its time
        // back.
        if !replica.isLeading { replica.clock.hear(grant.time, at: now, steadyTime) }
        replica.lease.grantor = sender.node
        replica.lease.recordGrant(
            until: askedAt + .milliseconds(Int64(min(grant.milliseconds, 60_000))),
            behind: grant.commitIndex, grant.time, at: now)
        publishLease(replica)
    }

    /// Tells this node's workers until when the range's patches are valid, as soon as a lease takes
    /// effect. Called after every applied entry, so it also invalidates the leased caches.
    func publishLease(_ replica: RangeReplica) {
        invalidateCaches(replica)
        replica.lease.recordApplied(replica.logIndex)
        guard replica.lease.reported < replica.lease.until else { return }
        replica.lease.reported = replica.lease.until
        // The lease certifies how fresh the node registry is, so a registry that was only loaded
        // from disk must be sent first.
        replica.machine.notifyLoops(output)
        notifyWorkers(
            LeaseUpdate(
                range: replica.descriptor.id, until: replica.lease.until, time: replica.lease.time))
    }

    /// Invalidates the lease after the replica was replaced. The new replica has not sent its
    /// state, so the workers must discard what they cached from the old one.
    func voidLease(_ replica: RangeReplica) {
        leasesDue = .zero
        notifyWorkers(LeaseUpdate(range: replica.descriptor.id, until: .zero, time: .zero))
    }

    private func notifyWorkers(_ update: LeaseUpdate) {
        for worker in 0..<workers {
            let address = WorkerAddress(node: address.node, worker: WorkerIndex(UInt16(worker)))
            sendBuffer.send(.routeLease, to: address) { update.encode(into: &$0) }
        }
    }

    // MARK: The leader's side

    /// Handles a lease request. A replica's `boundaryVersion` is not compared, because each half of
    /// a split range is addressed by its own ID.
    func receiveLeaseRequest(_ kind: MessageKind, _ body: RawSpan, from sender: WorkerAddress)
        throws(ByteShortage)
    {
        var reader = ByteReader(body)
        let request = try LeaseRequest(body, reader: &reader)
        guard let replica = replicaByID[request.range] else {
            // Other nodes know which node leads, but not which of its workers is the range's home.
            let leader = map.descriptor(request.range)?.leader
            if let leader, leader.node == address.node, leader != address, leader != sender {
                sendBuffer.send(kind, to: leader) { $0.append(body) }
            }
            return
        }
        guard replica.isLeading, usesReadLeases(replica) else { return }
        if kind == .cacheLeaseRequest { return receiveCacheLeaseRequest(request, replica) }
        if request.holder.node != address.node {
            replica.granted.note(request.holder.node, visibleIndex: request.appliedIndex)
            release(replica)
        }
        guard request.number > 0 else { return }
        if replica.descriptor.id.store == .system {
            if liveness.isExcluded(request.holder.node) { return }
            recordHeartbeat(request.holder.node, request.epoch, replica)
            // A fenced epoch gets no lease, so that the node finds out that it is fenced.
            if let life = nodeRegistry[request.holder.node], life.ended >= request.epoch { return }
        }
        replica.newLeases.append(request)
        activate(replica)
    }

    /// Grants a lease after a quorum has confirmed that this replica was leader when the request
    /// arrived. Entries applied so far may have been acknowledged without the holder, so the holder
    /// must apply them first. Responses to later entries wait for the holder.
    func grant(_ request: LeaseRequest, _ replica: RangeReplica) {
        guard replica.isLeading else { return }
        if request.isForCache { return grantCacheLease(request, replica) }
        let node = request.holder.node
        if node != address.node {
            guard replica.descriptor.hasReplica(on: node) else { return }
            // A lagging replica delays responses only once, by one lease period.
            guard replica.granted.mayHold(node, visibleIndex: request.appliedIndex) else { return }
            let late = replica.held.first { $0.index > request.appliedIndex }
            if let late, late.since + RangeLimits.leaseTime <= now {
                return replica.granted.refuse(node, before: replica.logIndex)
            }
            replica.granted.grant(
                node, until: now + RangeLimits.leaseTime + RangeLimits.leaseMargin)
        }
        sendBuffer.send(.leaseGrant, to: request.holder) { writer in
            LeaseGrant(
                range: request.range, number: request.number, term: replica.descriptor.leaderTerm,
                milliseconds: UInt32(RangeLimits.leaseTime.nanoseconds / 1_000_000),
                commitIndex: replica.logIndex, time: time(of: replica)
            ).encode(into: &writer)
        }
    }

    /// Resets the granted leases. A new leader must wait out every lease that an earlier leader may
    /// have granted.
    func beginGranting(_ replica: RangeReplica) {
        guard usesReadLeases(replica) else {
            replica.granted = GrantedLeases()
            return
        }
        // A replica that was just removed may still hold a lease too. While the live nodes are
        // unknown, a node ID that never exists stands in for all of them.
        let alive = isKnown ? nodeRegistry.alive : [NodeID(0)]
        let former = replica.members.hasLostAny ? alive : []
        let others = (replica.members.nodes.map(\.node) + former).filter { $0 != address.node }
        replica.granted = GrantedLeases(
            others: others, until: now + RangeLimits.leaseTime + RangeLimits.leaseMargin)
        replica.granted.caches = inheritedCacheLeases(replica)
        leasesDue = .zero
    }

    private func nextRelease(_ replica: RangeReplica) -> Instant {
        guard replica.isLeading, let last = replica.held.last else { return .distantFuture }
        return replica.granted.nextEnd(behind: last.index, at: now)
    }
}
