import Base

/// Replaces or removes whole replicas, one at a time.
///
/// ```
///   snapshotReady -> checkpoint, if needed -> install -> load in slices -> replicaOpened
///                                               +-> the store has another range there:
///                                                   snapshotUnused
///   replicaRemoved -> checkpoint, if needed -> replicaStopped ... replicaForgotten -> remove
/// ```
/// The old replica is frozen in the meantime. Items that arrive for it are queued and passed to the
/// new replica, which skips the entries that the snapshot contains. Closing and loading a replica
/// that moves between workers take their turns in the same queue: see `RangeHost+HomeMoves`.
extension RangeHost {
    func receiveReplacement(
        _ kind: MessageKind, _ body: RawSpan, from sender: WorkerAddress
    ) throws(ByteShortage) {
        var reader = ByteReader(body)
        let range = try reader.readRangeID(body)
        guard let replica = replicaByID[range], !checkpointer.isBeingRemoved(range) else {
            let isHeld = holdForArrival(.replacement, of: range, from: sender) { writer in
                writer.append(kind.rawValue)
                writer.append(body)
            }
            if !isHeld { try replace(kind, body) }
            return
        }
        // Queue it after the earlier entries, because one of them may split off another range.
        enqueue(.replacement, from: sender, replica) { writer in
            writer.append(kind.rawValue)
            writer.append(body)
        }
    }

    func takeReplacement(_ item: HostItem, of replica: RangeReplica) {
        let bytes = RawSpan(_unsafeBytes: payload(of: item, replica))
        let kind = bytes.unsafeLoad(fromByteOffset: 0, as: UInt8.self)
        if kind == MessageKind.homeMove.rawValue {
            return checkpointer.addDeparture(of: replica.descriptor.id)
        }
        do throws(ByteShortage) {
            try replace(
                kind == MessageKind.snapshotReady.rawValue ? .snapshotReady : .replicaRemoved,
                bytes.extracting(1..<bytes.byteCount))
        } catch {
            damagedFrames += 1
        }
    }

    private func replace(_ kind: MessageKind, _ body: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(body)
        if kind == .snapshotReady {
            let covered = try CoveredEntries(body, reader: &reader)
            // Consensus may already be sending the range's entries to another worker.
            if checkpointer.moves.cancelIfPreparing(covered.range) {
                return cancelReplacement(covered.range)
            }
            checkpointer.addReplacement(of: covered.range, by: covered)
        } else {
            // Consensus has closed the group, so it refuses a move that was already requested.
            let range = try reader.readRangeID(body)
            _ = checkpointer.moves.cancelIfPreparing(range)
            checkpointer.addRemoval(of: range)
        }
    }

    package var snapshotMoments: [SnapshotMoment] { checkpointer.snapshotMoments }

    /// Starts the next replacement if its preconditions are met.
    func replaceIfPossible() {
        switch checkpointer.beginReplacement(among: replicas, canInstall: makeMachine != nil) {
        case .notStarted, .installing, .loading: break
        case .departed(let replica): closeDeparting(replica)
        case .snapshotUnused(let range): cancelReplacement(range)
        case .stopped(let range):
            guard let consensus else { return }
            sendBuffer.send(.replicaStopped, to: consensus) { $0.append(rangeID: range) }
        }
    }

    /// Deletes the state of a stopped replica after the log has dropped it.
    func removeForgotten(_ body: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(body)
        let range = try reader.readRangeID(body)
        checkpointer.beginRemoval(of: range, in: replicaByID[range]?.descriptor.bounds)
    }

    /// Tells consensus that a snapshot was not installed, and lets the old replica continue.
    private func cancelReplacement(_ range: RangeID) {
        if let consensus {
            sendBuffer.send(.snapshotUnused, to: consensus) { $0.append(rangeID: range) }
        }
        guard let old = replicaByID[range] else { return }
        old.isFrozen = false
        activate(old)
    }

    /// Called when a snapshot has been installed in the store as `state`. `state` is nil if it
    /// could not be installed because another range of the store has not been checkpointed since it
    /// was split.
    package func completeInstall(_ range: RangeID, _ state: AppliedState?) {
        guard checkpointer.isNextReplacement(range) else { return }
        guard let state, let machine = makeMachine?(state.descriptor) else {
            checkpointer.abandonInstall()
            return cancelReplacement(range)
        }
        let bounds = [replicaByID[range]?.descriptor.bounds, state.descriptor.bounds]
        for bounds in bounds.compactMap({ $0 }) { checkpointer.forget(bounds, of: range.store) }
        // Release the old usage before the new machine counts the same rows, so that no tenant is
        // charged twice.
        replicaByID[range]?.machine.releaseUsage()
        checkpointer.beginLoad(of: state, into: machine)
    }

    /// Loads the next slice of rows into the machine of the range being installed.
    package func completeLoad(_ rows: StateRows) {
        guard let (state, machine, hasMoved) = checkpointer.load(rows) else { return }
        let replica = makeReplica(state, machine)
        replica.installedIndex = state.logIndex
        if hasMoved { return openArrived(replica) }
        if let old = replicaByID[state.descriptor.id] {
            old.queue.resume()
            swap(&replica.queue, &old.queue)
            detach(old)
            replica.clock = old.clock
        }
        begin(replica)
        announce([state.descriptor])
        if usesReadLeases(replica) { voidLease(replica) }
        if machine.hasFenced(address.node, epoch) { CoverageMark.fenceInSnapshot.reach() }
        // The snapshot may hold this node's fence. No lease would then follow to send the registry.
        machine.notifyLoops(output)
        activate(replica)
        metrics.installs += 1
        CoverageMark.snapshotInstalled.reach()
    }

    /// Called when the rows of a removed range have been deleted.
    package func completeRemoval(_ range: RangeID) {
        guard checkpointer.finishRemoval(of: range), let old = replicaByID[range] else { return }
        checkpointer.forget(old.descriptor.bounds, of: range.store)
        old.machine.releaseUsage()
        detach(old)
        // The map entry may name this worker as the leader, as it does after startup until the real
        // leader is known.
        if !isDismissed(old) { map.remove(range) }
        metrics.removals += 1
        CoverageMark.replicaRemoved.reach()
    }

    /// Removes a replica from this host. Its pending queries are rejected, so that clients retry
    /// elsewhere.
    func detach(_ old: RangeReplica) {
        let range = old.descriptor.id
        refuseWaiting(old)
        checkpointer.cancelReads(of: range)
        largeReads.cancel(range)
        old.queue.resume()
        verifier.forget(range)
        replicas.removeAll { $0 === old }
        replicaByID[range] = nil
        homeChanges += 1
        // The senders of QoS 0 messages repeat only those that come back.
        old.isLeading = false
        while !old.queue.isEmpty {
            old.queue.beginTurn()
            guard let item = old.queue.next(), item.kind == .message else { continue }
            let kind = payload(of: item, old).first
            if kind == MessageKind.inboxUnlogged.rawValue { deliver(item, old) }
        }
    }

    // MARK: Membership, and checkpoints for snapshots

    /// Requests a replica set for a range. The leader makes the changes one at a time. The caller
    /// should watch `ranges` and repeat the request if leadership has changed in between. Returns
    /// false if this host does not lead the range.
    package func replicate(
        _ range: RangeID, on voters: [NodeID], learners: [NodeID] = [], leader: NodeID? = nil
    ) -> Bool {
        guard let replica = replicaByID[range], replica.isLeading, let consensus else {
            return false
        }
        let request = ReconfigureRequest(
            range: range, voters: voters, learners: learners, leader: leader)
        replica.lastRequest = request
        sendBuffer.send(.reconfigureRequest, to: consensus) { request.encode(into: &$0) }
        return true
    }

    /// Handles a request for a checkpoint of everything applied so far, which a snapshot needs.
    func takeCheckpointRequest(of replica: RangeReplica) {
        checkpointer.addRequest(for: replica.descriptor.id)
        respondToCheckpointRequests()
    }

    func respondToCheckpointRequests() {
        guard let consensus else { return }
        for covered in checkpointer.takeFulfilledRequests(replicaByID) {
            sendBuffer.send(.entriesCovered, to: consensus) { covered.encode(into: &$0) }
        }
    }
}
