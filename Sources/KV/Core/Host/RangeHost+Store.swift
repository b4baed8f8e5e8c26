import Base

/// A host's reads from, and checkpoints to, its node's state store.
///
/// A value is current at the time the machine receives it, not at the time the machine requested
/// it.
extension RangeHost {
    /// Queues the reads of one machine call. Call it before its writes are applied.
    func takeReads(_ replica: RangeReplica) {
        for var read in output.reads {
            if read.deletedValues != nil {
                read.deletedValues = read.keys.map { key in
                    guard case .value(let value) = key.withRawSpan({ replica.engine.look($0) })
                    else { return nil }
                    return value
                }
            }
            replica.reads.append(read)
        }
        activate(replica)
    }

    /// Starts a machine's requested reads. They complete immediately if all values are in memory,
    /// and otherwise when the store responds.
    func startReads(of replica: RangeReplica) {
        guard !replica.reads.isEmpty else { return }
        let reads = replica.reads
        replica.reads = []
        for read in reads {
            if read.recordBytes > 0, delays(read, of: replica) { continue }
            var missing: [Int] = []
            var position = -1
            let values = MachineRead.collect(read.keys, bytesMax: read.bytesMax) { key in
                position += 1
                if let known = read.deletedValues {
                    if known[position] == nil { missing.append(position) }
                    return known[position]
                }
                switch key.withRawSpan({ replica.engine.look($0) }) {
                case .value(let value): return value
                case .deleted: break
                case .unknown: missing.append(position)
                }
                return nil
            }
            guard !missing.isEmpty, checkpointer.hasStore else {
                complete(read, values, replica)
                continue
            }
            checkpointer.beginRead(
                OpenRead(
                    range: replica.descriptor.id, request: read,
                    checkpoints: metrics.checkpoints, values: values, missing: missing))
        }
    }

    /// Handles the store's response to `StateStorePort.read`.
    package func completeRead(_ ticket: UInt64, _ values: [[UInt8]?]) {
        guard var read = checkpointer.finishRead(ticket), let replica = replicaByID[read.range]
        else { return }
        if values.count != read.missing.count {
            invariant(read.request.bytesMax != .max, "wrong value count: \(values.count)")
            read.values.removeSubrange(read.missing[values.count]...)
        }
        for (position, value) in zip(read.missing, values) { read.values[position] = value }
        guard read.request.deletedValues != nil || refresh(&read, replica) else {
            replica.reads.append(read.request)
            return activate(replica)
        }
        complete(read.request, read.values, replica)
        // A split may have been waiting for this copy.
        if replica.hasWork { activate(replica) }
    }

    @inline(__always)
    private func complete(_ read: MachineRead, _ values: [[UInt8]?], _ replica: RangeReplica) {
        if read.recordBytes > 0 {
            completeRecordRead(read, value: values[0], replica)
        } else {
            replica.machine.completeRead(read.token, values: values, output: output)
        }
        processOutput(replica)
    }

    /// Makes the values of a read current. Returns false if it must be repeated.
    private func refresh(_ read: inout OpenRead, _ replica: RangeReplica) -> Bool {
        // The store's values may predate a checkpoint whose layer has been dropped since, so read
        // again.
        guard read.checkpoints == metrics.checkpoints else { return false }
        for position in read.values.indices {
            // Prefer a value that has changed since the read was sent.
            switch read.request.keys[position].withRawSpan({ replica.engine.look($0) }) {
            case .value(let value): read.values[position] = value
            case .deleted: read.values[position] = nil
            case .unknown: break
            }
        }
        return !(read.values.contains { $0 == nil } && mayBeCopied(to: replica))
    }

    // MARK: Checkpoints

    /// The memory used by the changes since the last checkpoint.
    package var layerBytes: Int { checkpointer.layerBytes }

    /// Called when the checkpoint is on disk. The log may now drop the entries that it covers.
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
        requestMoveIfPrepared()
    }

    /// Requests a checkpoint in the next turn, for example before shutdown or because an idle range
    /// pins old log segments. Returns the value that the `checkpoints` metric will have once it is
    /// on disk.
    @discardableResult
    package func requestCheckpoint() -> UInt64 {
        metrics.checkpoints + checkpointer.requestCheckpoint()
    }

    /// Whether everything applied is on disk.
    package var isCovered: Bool {
        !checkpointer.isWriting && !replicas.contains { $0.isChanged && !$0.isFrozen }
    }
}
