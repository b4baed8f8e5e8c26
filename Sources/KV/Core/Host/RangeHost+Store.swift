import Base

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
            guard !missing.isEmpty, checkpointer.hasStore else {
                replica.machine.completeRead(read.token, values: values, output: output)
                carryOut(replica)
                continue
            }
            checkpointer.beginRead(
                OpenRead(
                    range: replica.descriptor.id, token: read.token, keys: read.keys,
                    checkpoints: metrics.checkpoints, values: values, missing: missing))
        }
    }

    /// The store's answer to `StateStorePort.read`.
    package func completeRead(_ ticket: UInt64, _ values: [[UInt8]?]) {
        guard var read = checkpointer.finishRead(ticket), let replica = replicaByID[read.range]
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
    package var layerBytes: Int { checkpointer.layerBytes }

    /// The checkpoint is on disk: the log may forget what it contains.
    package func completeCheckpoint() {
        guard let done = checkpointer.finishCheckpoint() else { return }
        if let consensus {
            for covered in done.covered {
                openIfCreated(covered.range)
                sendBuffer.send(.entriesCovered, to: consensus) { covered.encode(into: &$0) }
            }
        }
        metrics.checkpoints += 1
        checkpointer.release(done)
        respondToCheckpointRequests()
    }

    /// Asks for a checkpoint with the next turn: before the node ends, or for a quiet range that
    /// holds on to old parts of the log. Returns how many there will have been when it is on disk
    /// (`checkpoints` of the metrics).
    @discardableResult
    package func requestCheckpoint() -> UInt64 {
        metrics.checkpoints + checkpointer.requestCheckpoint()
    }

    /// Whether everything applied is on disk.
    package var isCovered: Bool {
        !checkpointer.isWriting && !replicas.contains { $0.isChanged && !$0.isFrozen }
    }
}
