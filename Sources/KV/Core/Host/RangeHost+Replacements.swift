import Base

/// A range's state here is to give way to a snapshot, or to nothing.
struct Replacement {
    enum Step {
        /// For everything that this worker has to be on disk: a range that was cut off may still
        /// lie in the rows that go.
        case waits
        /// For the log to forget a replica that goes.
        case stopped
        case writes
        case loads
    }

    let range: RangeID
    /// What the snapshot contains; nil if the replica was removed from its group.
    let covered: CoveredEntries?
    var step = Step.waits
    /// The snapshot's, once it is in the store.
    var state: AppliedState?
    var machine: (any RangeMachine)?
}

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
        guard let replica = replicaByID[range], !isBeingRemoved(range) else {
            return try replace(kind, body)
        }
        // Behind the entries that came before: one of them may cut another range off.
        enqueue(.replacement, from: sender, replica) { writer in
            writer.append(kind.rawValue)
            writer.append(body)
        }
    }

    /// The log has forgotten the replica, and its rows go, as its queue will: what comes now is for
    /// the next one.
    private func isBeingRemoved(_ range: RangeID) -> Bool {
        guard let next = replacements.first, next.range == range else { return false }
        return next.covered == nil && next.step == .writes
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
            replacements.append(Replacement(range: covered.range, covered: covered))
        } else {
            replacements.append(
                Replacement(range: try reader.readRangeID(body), covered: nil))
        }
    }

    /// Rows on disk are about to give way: the layers must not be written over them.
    var isReplacing: Bool {
        switch replacements.first?.step {
        case nil, .waits, .loads: false
        case .stopped, .writes: true
        }
    }

    package var snapshotMoments: [SnapshotMoment] {
        switch replacements.first?.step {
        case nil, .waits, .stopped: []
        case .writes: [.installing]
        case .loads: [.loading]
        }
    }

    /// Begins the next replacement as soon as that is possible.
    func replaceIfPossible() {
        guard let next = replacements.first, next.step == .waits, let storePort else { return }
        let old = replicaByID[next.range]
        guard checkpoint == nil, replicas.allSatisfy(\.isStored) else {
            isCheckpointWanted = true
            return
        }
        if let covered = next.covered {
            // The log was faster.
            let isNew = old.map { $0.logIndex < covered.index } ?? true
            guard isNew, makeMachine != nil else { return leaveAsIs(next.range) }
            storePort.install(next.range, replacing: old?.descriptor.bounds)
            replacements[0].step = .writes
        } else {
            if let consensus {
                sendBuffer.send(.replicaStopped, to: consensus) { $0.append(rangeID: next.range) }
            }
            replacements[0].step = .stopped
        }
        old?.isFrozen = true
    }

    /// The log has forgotten a replica that was stopped: now its state may go.
    func removeForgotten(_ body: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(body)
        let range = try reader.readRangeID(body)
        guard let next = replacements.first, next.range == range, next.step == .stopped else {
            return
        }
        if let old = replicaByID[range] {
            replacements[0].step = .writes
            storePort?.remove(range, old.descriptor.bounds)
        } else {
            replacements.removeFirst()
        }
    }

    private func leaveAsIs(_ range: RangeID) {
        replacements.removeFirst()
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
        guard let next = replacements.first, next.range == range else { return }
        guard let state, let machine = makeMachine?(state.descriptor) else {
            isCheckpointWanted = true
            return leaveAsIs(range)
        }
        let bounds = [replicaByID[range]?.descriptor.bounds, state.descriptor.bounds]
        for bounds in bounds.compactMap({ $0 }) { forget(bounds, of: range.store) }
        // Before the new one counts the same rows: no tenant is to seem to hold them twice.
        replicaByID[range]?.machine.takeBackUsage()
        state.summary.withRawSpan { machine.load(summary: $0) }
        replacements[0].state = state
        replacements[0].machine = machine
        replacements[0].step = .loads
        storePort?.load(state.storedBounds)
    }

    /// What the layers have of a range was overtaken.
    private func forget(_ bounds: KeyBounds, of store: StoreKind) {
        layers[Int(store.rawValue) - 1].forget(bounds)
    }

    /// Rows of the range that is being loaded.
    package func completeLoad(_ rows: StateRows) {
        guard let next = replacements.first, let state = next.state, let machine = next.machine
        else { return }
        rows.forEach { key, value in
            machine.load(key: key.extracting(1..<key.byteCount), value: value)
        }
        if let start = rows.next {
            storePort?.load(KeyBounds(start: start, end: state.storedBounds.end))
            return
        }
        replacements.removeFirst()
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
        guard replacements.first?.range == range else { return }
        replacements.removeFirst()
        guard let old = replicaByID[range] else { return }
        forget(old.descriptor.bounds, of: range.store)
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
        openReads = openReads.filter { $0.value.range != range }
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
        checkpointRequests.append(replica.descriptor.id)
        respondToCheckpointRequests()
    }

    func respondToCheckpointRequests() {
        guard checkpoint == nil, let consensus else { return }
        checkpointRequests.removeAll { range in
            guard let replica = replicaByID[range], !replica.isFrozen else { return true }
            if replica.isChanged { return false }
            sendBuffer.send(.entriesCovered, to: consensus) { replica.covered.encode(into: &$0) }
            return true
        }
        if !checkpointRequests.isEmpty { isCheckpointWanted = true }
    }
}
