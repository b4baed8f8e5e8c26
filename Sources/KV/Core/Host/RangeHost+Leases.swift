import Base

/// Ranges whose questions every replica answers, so that matching a topic needs no other node.
///
/// ```
///  replica --LeaseRequest--> leader: hears from a majority that it still leads
///  replica <--LeaseGrant---- leader: from now on answers of commands wait for this replica too
///  replica --LeaseRequest (number 0)--> leader: what is in force here; sent as it changes
/// ```
/// The leader's own replica asks for its lease like any other. Nothing of this happens on a node
/// that belongs to no cluster.
extension RangeHost {
    /// Whether the replica shares its range's questions with others.
    func sharesQueries(_ replica: RangeReplica) -> Bool {
        let store = replica.descriptor.id.store
        return (store == .dist || store == .system) && consensus != nil && isShared(replica)
    }

    /// Whether other nodes have a replica of the range, or may come to have one.
    func isShared(_ replica: RangeReplica) -> Bool { isClustered || !replica.members.isAlone }

    func holdsLease(_ replica: RangeReplica) -> Bool { replica.lease.until > now }

    /// Every entry up to here is applied, and every worker of this node has heard of it.
    private func inForce(_ replica: RangeReplica) -> UInt64 {
        replica.unheard.first.map { $0.index - 1 } ?? replica.logIndex
    }

    /// Whether an answer may leave that tells of what an entry did.
    func isInForce(_ hold: UInt64, _ index: UInt64, _ replica: RangeReplica) -> Bool {
        hold <= replica.releasedThrough
            && (replica.granted.isEmpty || replica.granted.isInForce(index, at: now))
    }

    // MARK: The holder's side

    /// Renews what is due; once in a turn, and cheap where there is nothing to do.
    func tendLeases() {
        guard leasesDue <= now else { return }
        leasesDue = .distantFuture
        for replica in replicas where replica.ownerResync != nil {
            tendOwnerResync(replica)
            if replica.ownerResync != nil { leasesDue = now + RangeLimits.ownerResyncRepeat }
        }
        for replica in replicas where sharesQueries(replica) {
            checkLiveness(replica)
            if replica.lease.renewAt <= now { requestLease(replica) }
            if replica.isLeading, !replica.held.isEmpty { release(replica) }
            leasesDue = min(leasesDue, replica.lease.renewAt, nextRelease(replica))
        }
        if placement.isPlacementDue(at: now) { placeReplicas() }
        if placement.isReportDue(at: now) { reportRanges() }
        leasesDue = min(leasesDue, placement.nextDue)
    }

    private func requestLease(_ replica: RangeReplica) {
        replica.lease.renewAt = now + RangeLimits.leaseRenewAfter
        // Nobody is known to lead: a request would only take the place of one that may be granted.
        guard replica.isLeading || replica.leaderNode != nil else { return }
        replica.lease.recordRequest(at: now)
        sendLeaseRequest(replica, number: replica.lease.number)
    }

    private func sendLeaseRequest(_ replica: RangeReplica, number: UInt64) {
        guard let leader = replica.descriptor.leader else { return }
        let index = inForce(replica)
        replica.lease.toldIndex = index
        sendBuffer.send(.leaseRequest, to: leader) { writer in
            LeaseRequest(
                range: replica.descriptor.id, boundaryVersion: replica.descriptor.boundaryVersion,
                holder: address, epoch: epoch, number: number, appliedIndex: index
            ).encode(into: &writer)
        }
    }

    /// What was applied here has been heard of by every worker: the leader may answer.
    func tellInForce(_ replica: RangeReplica) {
        guard sharesQueries(replica) else { return }
        if !replica.unheard.isEmpty {
            replica.unheard.removeAll { $0.hold <= replica.releasedThrough }
        }
        guard !replica.isLeading else { return }
        if inForce(replica) > replica.lease.toldIndex { sendLeaseRequest(replica, number: 0) }
    }

    func receiveGrant(_ body: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(body)
        let grant = try LeaseGrant(body, reader: &reader)
        guard let replica = replicaByID[grant.range],
            let askedAt = replica.lease.sendingTime(of: grant.number)
        else { return }
        replica.lease.recordGrant(
            until: askedAt + .milliseconds(Int64(min(grant.milliseconds, 60_000))),
            behind: grant.commitIndex, grant.time, at: now)
        tellLease(replica)
    }

    /// Tells the workers of this node how long the range's patches hold, as soon as they do.
    func tellLease(_ replica: RangeReplica) {
        replica.lease.recordApplied(replica.logIndex)
        guard replica.lease.told < replica.lease.until else { return }
        replica.lease.told = replica.lease.until
        // The lease says how fresh the roster is: one that was only loaded must be there before it.
        (replica.machine as? NodeRegistryMachine)?.tell(output)
        tellWorkers(
            LeaseUpdate(
                range: replica.descriptor.id, until: replica.lease.until, time: replica.lease.time))
    }

    /// The replica was replaced by one that has not told what it knows: the workers are to forget
    /// what they heard of the old one.
    func voidLease(_ replica: RangeReplica) {
        leasesDue = .zero
        tellWorkers(LeaseUpdate(range: replica.descriptor.id, until: .zero, time: .zero))
    }

    private func tellWorkers(_ update: LeaseUpdate) {
        for worker in 0..<workers {
            let address = WorkerAddress(node: address.node, worker: WorkerIndex(UInt16(worker)))
            sendBuffer.send(.routeLease, to: address) { update.encode(into: &$0) }
        }
    }

    // MARK: The leader's side

    /// `boundaryVersion` is not compared: a range's halves are asked by their own ids.
    func receiveLeaseRequest(_ body: RawSpan, from sender: WorkerAddress) throws(ByteShortage) {
        var reader = ByteReader(body)
        let request = try LeaseRequest(body, reader: &reader)
        guard let replica = replicaByID[request.range] else {
            // Other nodes know which node leads, and not where the range is homed there.
            let leader = map.descriptor(request.range)?.leader
            if let leader, leader.node == address.node, leader != address, leader != sender {
                sendBuffer.send(.leaseRequest, to: leader) { $0.append(body) }
            }
            return
        }
        guard replica.isLeading, sharesQueries(replica) else { return }
        if request.holder.node != address.node {
            replica.granted.note(request.holder.node, inForce: request.appliedIndex)
            release(replica)
        }
        guard request.number > 0 else { return }
        if replica.descriptor.id.store == .system {
            recordHeartbeat(request.holder.node, request.epoch, replica)
            // Whose life is over gets no lease in it: it is to hear so.
            if let life = nodeRegistry[request.holder.node], life.ended >= request.epoch { return }
        }
        replica.newLeases.append(request)
        activate(replica)
    }

    /// It is certain that this replica led when it was asked. What is applied here by now may have
    /// been answered without the holder, who applies it first; what follows waits for the holder.
    func grant(_ request: LeaseRequest, _ replica: RangeReplica) {
        guard replica.isLeading else { return }
        let node = request.holder.node
        if node != address.node {
            guard replica.descriptor.hasReplica(on: node) else { return }
            // A replica that does not keep up delays answers by one lease, once.
            guard replica.granted.mayHold(node, inForce: request.appliedIndex) else { return }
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

    /// A new leader waits for every lease that an old one may have granted.
    func beginGranting(_ replica: RangeReplica) {
        guard sharesQueries(replica) else {
            replica.granted = GrantedLeases()
            return
        }
        // The lease of a replica that has just been removed may run, too. While it is not known who
        // lives, a node that there never is stands for all.
        let alive = isKnown ? nodeRegistry.alive : [NodeID(0)]
        let former = replica.members.hasLostAny ? alive : []
        let others = (replica.members.nodes.map(\.node) + former).filter { $0 != address.node }
        replica.granted = GrantedLeases(
            others: others, until: now + RangeLimits.leaseTime + RangeLimits.leaseMargin)
        leasesDue = .zero
    }

    private func nextRelease(_ replica: RangeReplica) -> Instant {
        guard replica.isLeading, let last = replica.held.last else { return .distantFuture }
        return replica.granted.nextEnd(behind: last.index, at: now)
    }
}
