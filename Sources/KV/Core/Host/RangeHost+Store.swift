import Base

/// A read that the state store has been asked for, until all of its values are there.
struct OpenRead {
    let range: RangeID
    let token: UInt64
    let keys: [[UInt8]]
    /// Checkpoints written when the store was asked.
    let checkpoints: UInt64
    var values: [[UInt8]?]
    /// Places of the values that the store is to give, in the order of asking.
    let missing: [Int]
}

/// What a host reads from and writes to the state store of its node.
///
/// A value is the last one when the machine gets it, not when it asked.
extension RangeHost {
    /// Gives machines what they asked to read: from memory at once, else when the store answers.
    func startReads(of replica: RangeReplica) {
        guard !replica.reads.isEmpty else { return }
        let reads = replica.reads
        replica.reads = []
        for read in reads {
            var missing: [Int] = []
            var values: [[UInt8]?] = []
            values.reserveCapacity(read.keys.count)
            for key in read.keys {
                switch key.withRawSpan({ replica.engine.look($0) }) {
                case .value(let value): values.append(value)
                case .deleted: values.append(nil)
                case .unknown:
                    missing.append(values.count)
                    values.append(nil)
                }
            }
            guard !missing.isEmpty, let storePort else {
                replica.machine.completeRead(read.token, values: values, output: output)
                carryOut(replica)
                continue
            }
            lastReadTicket += 1
            openReads[lastReadTicket] = OpenRead(
                range: replica.descriptor.id, token: read.token, keys: read.keys,
                checkpoints: metrics.checkpoints, values: values, missing: missing)
            storePort.read(
                replica.descriptor.id.store, missing.map { read.keys[$0] }, ticket: lastReadTicket)
        }
    }

    /// The store's answer to `StateStorePort.read`.
    package func completeRead(_ ticket: UInt64, _ values: [[UInt8]?]) {
        guard var read = openReads.removeValue(forKey: ticket),
            let replica = replicaByID[read.range]
        else { return }
        invariant(values.count == read.missing.count, "wrong value count: \(values.count)")
        // What the store said may be from before the checkpoint, whose layer is no longer here.
        guard read.checkpoints == metrics.checkpoints else {
            replica.reads.append((read.token, read.keys))
            return activate(replica)
        }
        for (position, value) in zip(read.missing, values) { read.values[position] = value }
        for position in read.keys.indices {
            // Changed since it was asked for.
            switch read.keys[position].withRawSpan({ replica.engine.look($0) }) {
            case .value(let value): read.values[position] = value
            case .deleted: read.values[position] = nil
            case .unknown: break
            }
        }
        if read.values.contains(where: { $0 == nil }), mayBeCopied(to: replica) {
            replica.reads.append((read.token, read.keys))
            return activate(replica)
        }
        replica.machine.completeRead(read.token, values: read.values, output: output)
        carryOut(replica)
        // A cut may have been waiting for what was copied.
        if replica.hasWork { activate(replica) }
    }

    // MARK: Checkpoints

    /// Memory of what has changed since the last checkpoint.
    package var layerBytes: Int {
        layers.reduce(0) { $0 + $1.byteCount }
    }

    /// Begins a checkpoint where one is due: much has changed, or somebody asked for
    /// one (`requestCheckpoint`). At most one is under way.
    func checkpointIfDue() {
        guard let storePort, checkpoint == nil, isCheckpointWanted || layerBytes > layerBytesMax
        else {
            return
        }
        // Rows that are being replaced must not be written once more.
        if isReplacing { return }
        // What a replica does by itself after a cut is not in its log: it must be whole.
        guard replicas.allSatisfy({ $0.machine.isWhole }) else { return }
        isCheckpointWanted = false
        let changed = replicas.filter { $0.isChanged && !$0.isFrozen }
            .sorted {
                AppliedState.key($0.descriptor.id).lexicographicallyPrecedes(
                    AppliedState.key($1.descriptor.id))
            }
        guard !changed.isEmpty else { return }
        let started = Checkpoint(
            layers: layers.enumerated().compactMap { index, engine in
                StoreKind(rawValue: UInt8(index + 1)).map { ($0, engine.freeze()) }
            },
            states: changed.map { AppliedState($0).row },
            covered: changed.map(\.covered))
        for replica in changed {
            replica.coveredIndex = replica.logIndex
            replica.isStored = true
        }
        checkpoint = started
        storePort.write(started)
    }

    /// The checkpoint is on disk: the log may forget what it contains.
    package func completeCheckpoint() {
        guard let done = checkpoint, let storePort else { return }
        checkpoint = nil
        for layer in layers { layer.thaw() }
        if let consensus {
            for covered in done.covered {
                openIfCreated(covered.range)
                sendBuffer.send(.entriesCovered, to: consensus) { covered.encode(into: &$0) }
            }
        }
        metrics.checkpoints += 1
        storePort.release(done)
        let covered = Set(done.covered.map(\.range))
        checkpointRequests.removeAll(where: covered.contains)
        respondToCheckpointRequests()
    }

    /// Asks for a checkpoint with the next turn: before the node ends, or for a quiet range that
    /// holds on to old parts of the log. Returns how many there will have been when it is on disk
    /// (`checkpoints` of the metrics).
    @discardableResult
    package func requestCheckpoint() -> UInt64 {
        isCheckpointWanted = true
        return metrics.checkpoints + (checkpoint == nil ? 1 : 2)
    }

    /// Whether everything applied is on disk.
    package var isCovered: Bool {
        checkpoint == nil && !replicas.contains { $0.isChanged && !$0.isFrozen }
    }
}
