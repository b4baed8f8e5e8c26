import Base

/// Requests to split a range or to transfer its leadership.
///
/// Send a request to the worker that leads the range. Every request ends in exactly one
/// `RangeChangeOutcome`, within `SplitLimits.splitTimeMax`. A refusal is available when the call
/// returns, and any other outcome after a later `turn`.
extension RangeHost {
    /// Requests a split at the first valid key at or after `key`, or in the middle of the range's
    /// data if `key` is nil. If `expectedBoundaryVersion` is nil, the current version is expected.
    package func requestSplit(
        _ range: RangeID, near key: [UInt8]?, expectedBoundaryVersion: UInt64?,
        ticket: RangeChangeTicket
    ) {
        let refusal = beginSplit(range, near: key, expectedBoundaryVersion, ticket)
        if let refusal { changes.report(refusal, of: range, to: ticket) }
    }

    /// Requests that the voter on `node` becomes the leader.
    package func requestTransfer(_ range: RangeID, to node: NodeID, ticket: RangeChangeTicket) {
        let outcome = beginTransfer(range, to: node, ticket)
        if let outcome { changes.report(outcome, of: range, to: ticket) }
    }

    /// Whether an outcome is waiting for any requester.
    package var hasOutcomes: Bool { changes.hasResults }

    /// Removes and returns a requester's outcomes, oldest first.
    package func takeOutcomes(for requester: RangeChangeTicket.Requester) -> [RangeChangeResult] {
        changes.takeResults(for: requester)
    }

    /// Whether a split, a transfer or a repair of a local range is in progress.
    package func isChanging(_ range: RangeID) -> Bool {
        changes[range] != nil || replicaByID[range].map(splits.isPaused) == true
            || verifier.diverged[range] != nil
    }

    /// Requests a split in the middle, and discards its outcome. Returns false if it is refused.
    package func splitInMiddle(_ range: RangeID) -> Bool {
        beginSplit(range, near: nil, nil, nil) == nil
    }

    // MARK: Accepting requests

    /// Proposes a split, or returns the reason why not.
    private func beginSplit(
        _ range: RangeID, near key: [UInt8]?, _ expectedVersion: UInt64?,
        _ ticket: RangeChangeTicket?
    ) -> RangeChangeOutcome? {
        guard let replica = replicaByID[range], replica.isLeading else {
            return .notLeader(leader: leader(of: range))
        }
        let version = replica.descriptor.boundaryVersion
        if let expectedVersion, expectedVersion != version {
            return .staleVersion(current: version)
        }
        if isChanging(range) || replica.isFrozen || replica.queue.isFull { return .busy }
        if range.store == .system { return .invalidKey }
        if map[range.store].count >= SplitLimits.rangesPerStoreMax { return .tooManyRanges }
        let cut =
            if let key { replica.machine.splitKey(near: key) } else {
                replica.machine.middleKey
            }
        guard let cut, cut.count <= RangeLimits.keyBytesMax,
            replica.descriptor.bounds.canBeSplit(at: cut)
        else { return key == nil ? .singleKey : .invalidKey }
        let upper = proposeSplit(of: replica, at: cut, expectedVersion: version)
        changes.set(.init(ticket: ticket, range: range, change: .split(upper: upper)))
        return nil
    }

    /// Starts a transfer, or returns its outcome if that is already known.
    private func beginTransfer(
        _ range: RangeID, to node: NodeID, _ ticket: RangeChangeTicket
    ) -> RangeChangeOutcome? {
        guard let replica = replicaByID[range], replica.isLeading else {
            return .notLeader(leader: leader(of: range))
        }
        if isChanging(range) || replica.isFrozen { return .busy }
        if node == address.node { return .transferred }
        guard consensus != nil, replica.members.voters.contains(node) else { return .notVoter }
        if let known = nodeRegistry[node], known.isOver || known.isDrained {
            return .nodeUnavailable
        }
        if isChangingMembers(replica) { return .busy }
        let change = RangeChangeTable.Change.transfer(
            to: node, attemptsLeft: SplitLimits.transferAttemptsMax)
        changes.set(.init(ticket: ticket, range: range, change: change))
        return nil
    }

    /// A transfer is a request for the current members, so it would cancel a membership change.
    private func isChangingMembers(_ replica: RangeReplica) -> Bool {
        if replica.members.configuration.voters.isJoint { return true }
        guard let wanted = replica.lastRequest else { return false }
        return Set(wanted.voters) != Set(replica.members.voters)
    }

    // MARK: Ending requests

    /// Repeats the transfers that are due, and ends the requests that have timed out.
    func reviewChangeRequests() {
        for var request in changes.requests(dueAt: now) {
            if case .split = request.change, request.due == .zero {
                request.due = now + SplitLimits.splitTimeMax
                changes.set(request)
                continue
            }
            guard case .transfer(let node, let attemptsLeft) = request.change,
                let replica = replicaByID[request.range]
            else {
                changes.finish(request.range, .unknown)
                continue
            }
            guard attemptsLeft > 0 else {
                changes.finish(request.range, replica.isLeading ? .nodeUnavailable : .unknown)
                continue
            }
            if !isChangingMembers(replica) {
                _ = replicate(
                    request.range, on: replica.members.voters,
                    learners: replica.members.learners, leader: node)
            }
            request.change = .transfer(to: node, attemptsLeft: attemptsLeft - 1)
            request.due =
                now + (attemptsLeft > 1 ? SplitLimits.transferRepeat : SplitLimits.transferTimeMax)
            changes.set(request)
        }
    }

    /// Ends the pending request of a range if it asked for the split that creates `upper`.
    func finishSplitRequest(of range: RangeID, upper: RangeID, _ outcome: RangeChangeOutcome) {
        if changes[range]?.change == .split(upper: upper) { changes.finish(range, outcome) }
    }

    /// Ends the pending request of a range if a change of leadership decides it.
    func reviewChangeRequest(of replica: RangeReplica, after update: Leadership) {
        let range = replica.descriptor.id
        switch changes[range]?.change {
        case nil: break
        case .split:
            // The next leader may still commit the entry.
            if !update.isHere { changes.finish(range, .unknown) }
        case .transfer(let node, _):
            guard let leader = update.leader, leader != address.node else { return }
            changes.finish(
                range,
                leader == node ? .transferred : .notLeader(leader: replica.descriptor.leader))
        }
    }

    /// Ends the pending request of a range if consensus has rejected its entry.
    func reviewChangeRequest(of replica: RangeReplica, refused item: HostItem) {
        guard changes[replica.descriptor.id] != nil else { return }
        let bytes = RawSpan(_unsafeBytes: payload(of: item, replica))
        var reader = ByteReader(bytes)
        guard (try? LogEntry.readHead(bytes, &reader)) != nil,
            let inner = try? HostItem(bytes, reader: &reader), inner.kind == .split
        else { return }
        reader = ByteReader(offset: Int(inner.payload.offset), end: inner.payload.end)
        guard let number = try? reader.readUInt64(bytes) else { return }
        let range = replica.descriptor.id
        finishSplitRequest(of: range, upper: RangeID(store: range.store, number: number), .busy)
    }
}
