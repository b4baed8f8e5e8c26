import Base

/// Replicas that are replaced as a whole, one after the other.
///
/// ```
///  snapshotReady -> checkpoint, if need be -> install -> load, slice by slice -> replicaOpened
///                                               +-> the store has another range there:
///                                                   snapshotUnused
///  replicaRemoved -> checkpoint, if need be -> replicaStopped ... replicaForgotten -> remove
/// ```
/// Meanwhile the old replica stands still: what arrives for it waits, and goes to the new one. What
/// a snapshot contains of that is skipped.
extension RangeHost {
    func receiveReplacement(
        _ kind: MessageKind, _ body: RawSpan, from sender: WorkerAddress
    ) throws(ByteShortage) {
        var reader = ByteReader(body)
        let range = try reader.readRangeID(body)
        guard let replica = replicaByID[range], !checkpointer.isBeingRemoved(range) else {
            return try replace(kind, body)
        }
        // Behind the entries that came before: one of them may cut another range off.
        enqueue(.replacement, from: sender, replica) { writer in
            writer.append(kind.rawValue)
            writer.append(body)
        }
    }

    func takeReplacement(_ item: HostItem, of replica: RangeReplica) {
        let bytes = RawSpan(_unsafeBytes: payload(of: item, replica))
        let kind = bytes.unsafeLoad(fromByteOffset: 0, as: UInt8.self)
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
            checkpointer.addReplacement(of: covered.range, by: covered)
        } else {
            checkpointer.addReplacement(of: try reader.readRangeID(body), by: nil)
        }
    }

    package var snapshotMoments: [SnapshotMoment] { checkpointer.snapshotMoments }

    /// Begins the next replacement as soon as that is possible.
    func replaceIfPossible() {
        switch checkpointer.beginReplacement(among: replicas, canInstall: makeMachine != nil) {
        case .notStarted, .installing: break
        case .snapshotUnused(let range): leaveAsIs(range)
        case .stopped(let range):
            guard let consensus else { return }
            sendBuffer.send(.replicaStopped, to: consensus) { $0.append(rangeID: range) }
        }
    }

    /// The log has forgotten a replica that was stopped: now its state may go.
    func removeForgotten(_ body: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(body)
        let range = try reader.readRangeID(body)
        checkpointer.beginRemoval(of: range, in: replicaByID[range]?.descriptor.bounds)
    }

    /// Tells consensus that a snapshot was not installed, and lets the old replica continue.
    private func leaveAsIs(_ range: RangeID) {
        if let consensus {
            sendBuffer.send(.snapshotUnused, to: consensus) { $0.append(rangeID: range) }
        }
        guard let old = replicaByID[range] else { return }
        old.isFrozen = false
        activate(old)
    }

    /// The snapshot is in the store, as `state`; or not, because another range of the store has not
    /// been written since it was cut.
    package func completeInstall(_ range: RangeID, _ state: AppliedState?) {
        guard checkpointer.isNextReplacement(range) else { return }
        guard let state, let machine = makeMachine?(state.descriptor) else {
            checkpointer.abandonInstall()
            return leaveAsIs(range)
        }
        let bounds = [replicaByID[range]?.descriptor.bounds, state.descriptor.bounds]
        for bounds in bounds.compactMap({ $0 }) { checkpointer.forget(bounds, of: range.store) }
        // Before the new one counts the same rows: no tenant is to seem to hold them twice.
        replicaByID[range]?.machine.takeBackUsage()
        checkpointer.beginLoad(of: state, into: machine)
    }

    /// Rows of the range that is being loaded.
    package func completeLoad(_ rows: StateRows) {
        guard let (state, machine) = checkpointer.load(rows) else { return }
        let replica = makeReplica(state, machine)
        replica.installedIndex = state.logIndex
        if let old = replicaByID[state.descriptor.id] {
            letGo(old)
            swap(&replica.queue, &old.queue)
            replica.clock = old.clock
        }
        begin(replica)
        announce([state.descriptor])
        if sharesQueries(replica) { voidLease(replica) }
        activate(replica)
        metrics.installs += 1
    }

    /// The rows of a range that was removed are gone.
    package func completeRemoval(_ range: RangeID) {
        guard checkpointer.finishRemoval(of: range), let old = replicaByID[range] else { return }
        checkpointer.forget(old.descriptor.bounds, of: range.store)
        old.machine.takeBackUsage()
        letGo(old)
        // It may name this place as the leader's, as a start does before it knows better.
        if !isDismissed(old) { map.remove(range) }
        metrics.removals += 1
    }

    /// Whoever waits for an answer asks elsewhere.
    private func letGo(_ old: RangeReplica) {
        let range = old.descriptor.id
        refuseWaiting(old)
        checkpointer.cancelReads(of: range)
        replicas.removeAll { $0 === old }
        replicaByID[range] = nil
        homeChanges += 1
    }

    // MARK: Members, and checkpoints that others need

    /// Says who is to replicate a range. The leader makes the changes, one after the other; whoever
    /// wants them looks at `ranges` and says it again if another leader has come between. False if
    /// the range is not led here.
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

    /// A snapshot is to contain everything that has been applied up to here.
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
