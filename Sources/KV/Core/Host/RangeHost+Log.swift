import Base

/// The log of a range. An entry is committed, then applied, and only then acknowledged.
///
/// ```
///  without consensus (one replica, in memory):   item -> commit -> apply
///  with it:   items of a turn -> one entry -> Raft, disk, majority -> applyEntry -> apply
/// ```
extension RangeHost {
    /// Commits and applies an item without consensus. The single replica is its own quorum, so the
    /// item only needs the leader's timestamp.
    func commit(_ item: HostItem, to replica: RangeReplica) -> Int {
        replica.time = time(of: replica)
        replica.version = sendBuffer.versions.active
        if item.kind == .commands {
            replica.queue.setTime(CommandEnvelope.timeField(replica.time, of: replica), of: item)
            if annotateCommand != nil { annotate(item, of: replica) }
        }
        let bytes = RawSpan(_unsafeBytes: payload(of: item, replica))
        return apply(item.kind, bytes, from: item.from, to: replica)
    }

    /// The timestamp that the leader writes into an entry now. It is constant within a turn.
    func time(of replica: RangeReplica) -> WallTime {
        let time = replica.clock.time(
            at: now, steadyTime,
            clusterLead: replica.descriptor.id == .system ? nil : clock?.clusterLead ?? 0)
        return max(replica.time, time)
    }

    /// The payload of an item. Valid until the replica's next turn.
    func payload(of item: HostItem, _ replica: RangeReplica) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: replica.queue.bytes[item.payload.range])
    }

    // MARK: Proposing

    /// Puts an item into the entry that this turn proposes.
    func collect(_ item: HostItem, of replica: RangeReplica) {
        guard replica.isLeading else {
            return refuse(
                item, RawSpan(_unsafeBytes: payload(of: item, replica)), .notLeader, replica)
        }
        let isLarge = item.kind == .commands && item.payload.count >= OpenBatches.bytesMin
        guard let item = isLarge ? replica.deduplicate(item) : item else { return }
        let bytes = payload(of: item, replica)
        // A split gets its own entry, because a replica may have to pause before applying it.
        // A verification may start a checkpoint, which must not contain half an entry.
        let isLargeBatch = isLarge && replica.queue.isLargeBatch(item)
        let isAlone = item.kind == .split || item.kind == .verify || isLargeBatch
        if isAlone { propose(replica) }
        let time = time(of: replica)
        if replica.draft.isEmpty {
            let version = max(replica.version, sendBuffer.versions.active)
            LogEntry.begin(&replica.draft.bytes, version: version, time: time)
        }
        if item.kind == .commands {
            // The proposer may have learned of a new active version before this host.
            LogEntry.raise(&replica.draft.bytes, to: CommandEnvelope.proposerVersion(bytes))
            replica.queue.setTime(CommandEnvelope.timeField(time, of: replica), of: item)
            if annotateCommand != nil { annotate(item, of: replica) }
        }
        let isOwn = item.from.node == address.node
        replica.draft.append(
            item, bytes, in: isLargeBatch ? replica.queue.takeLargeBatch(of: item) : nil,
            isLocal: isOwn && replica.members.isAlone)
        if isAlone || replica.draft.isFull { propose(replica) }
    }

    @inline(never)
    private func annotate(_ item: HostItem, of replica: RangeReplica) {
        annotate(UnsafeMutableRawBufferPointer(mutating: payload(of: item, replica)), of: replica)
    }

    func annotate(_ batch: UnsafeMutableRawBufferPointer, of replica: RangeReplica) {
        guard replica.descriptor.id.store == .inbox else { return }
        let bytes = RawSpan(_unsafeBytes: UnsafeRawBufferPointer(batch))
        var reader = ByteReader(offset: CommandEnvelope.headBytes, end: batch.count)
        // Each command follows its key.
        while !reader.isAtEnd, (try? reader.takeLengthPrefixed32(bytes)) != nil,
            let command = try? reader.takeLengthPrefixed32(bytes)
        {
            annotateCommand?(.init(rebasing: batch[command.range]), replica.machine)
        }
    }

    /// Proposes the collected entry unless it can grow meanwhile. `dist` has its `RoundPacer`.
    func proposeWithinWindow(_ replica: RangeReplica) {
        guard replica.isLeading, replica.descriptor.id.store != .dist,
            replica.draft.waits(applied: replica.logIndex, now: now)
        else { return propose(replica) }
        leasesDue = min(leasesDue, replica.draft.window.deadline)
    }

    /// Sends the collected entry to consensus.
    func propose(_ replica: RangeReplica) {
        guard !replica.draft.isEmpty, let consensus else { return }
        replica.draft.send(for: replica.descriptor.id, to: consensus, sendBuffer)
    }

    /// Handles an entry that consensus rejected. The proposer of each item in it retries soon.
    func handleRefusedEntry(_ item: HostItem, of replica: RangeReplica) {
        let bytes = RawSpan(_unsafeBytes: payload(of: item, replica))
        LogEntry.forEachItem(in: bytes, from: 0, replica) { inner in
            refuse(
                inner, bytes.extracting(inner.payload.range),
                replica.isLeading ? .busy : .notLeader, replica)
            if inner.kind == .due {
                replica.isDueProposed = false
                earliestDue = min(earliestDue, replica.due)
                scheduleDateReview(of: replica)
            } else if inner.kind == .fence, replica.isLeading {
                let payload = bytes.extracting(inner.payload.range)
                enqueue(.fence, from: address, replica) { $0.append(payload) }
            }
        }
    }

    private func refuse(
        _ item: HostItem, _ payload: RawSpan, _ status: ProposalStatus, _ replica: RangeReplica
    ) {
        guard item.kind == .commands else { return }
        var reader = ByteReader(payload)
        if let envelope = try? CommandEnvelope(payload, reader: &reader) {
            replica.draft.open.remove(envelope)
            refuse(envelope, status, to: item.from)
        }
    }

    // MARK: Applying

    /// Applies a committed entry and returns its cost against the turn's budget.
    func applyEntry(_ item: HostItem, to replica: RangeReplica) -> Int {
        let message = RawSpan(_unsafeBytes: payload(of: item, replica))
        var reader = ByteReader(message)
        guard let entry = try? CommittedEntry(message, reader: &reader) else {
            invariantFailed("a committed entry of \(replica.descriptor.id) cannot be read")
        }
        checkpointer.noteEntry(at: now)
        if case .some = entry.large { return applyLarge(entry, to: replica) }
        guard entry.ticket != nil else {
            return apply(entry, message.extracting(reader.offset..<reader.end), to: replica)
        }
        return replica.queue.takeAttached().withRawSpan { apply(entry, $0, to: replica) }
    }

    func apply(_ entry: CommittedEntry, _ bytes: RawSpan, to replica: RangeReplica) -> Int {
        var reader = ByteReader(bytes)
        var applied = 1
        do throws(ByteShortage) {
            // The entry was committed before consensus learned of the snapshot, which already
            // contains it.
            if entry.index <= replica.installedIndex { return 1 }
            invariant(
                entry.index == replica.logIndex + 1,
                "\(entry.range): entry \(entry.index) follows \(replica.logIndex)")
            replica.logIndex = entry.index
            replica.logTerm = entry.term
            replica.emptyEntries += 1
            replica.history.note(LogPosition(index: entry.index, term: entry.term))
            guard !reader.isAtEnd else { return 1 }
            if entry.isMembershipChange {
                changeMembers(bytes.extracting(reader.offset..<reader.end), of: replica)
                return 1
            }
            let (version, time) = try LogEntry.readHead(bytes, &reader)
            sendBuffer.versions.require(version, for: entry.range)
            replica.version = max(replica.version, version)
            replica.time = max(replica.time, time)
            if !replica.isLeading { replica.clock.hear(time, at: now, steadyTime) }
        } catch {
            invariantFailed("an entry of \(replica.descriptor.id) has no header")
        }
        LogEntry.forEachItem(in: bytes, from: reader.offset, replica) { inner in
            applied += apply(
                inner.kind, bytes.extracting(inner.payload.range), from: inner.from, to: replica)
        }
        return applied
    }

    /// Applies one committed item. The steps are the same on every replica and in this order:
    /// apply, store the writes with the index, and only then send. No effect is visible before the
    /// item is committed.
    func apply(
        _ kind: EntryKind, _ bytes: RawSpan, from sender: WorkerAddress, to replica: RangeReplica
    ) -> Int {
        replica.appliedIndex += 1
        metrics.entries += 1
        sendBuffer.isMuted = !replica.isLeading
        defer { sendBuffer.isMuted = false }
        var reader = ByteReader(bytes)
        do throws(ByteShortage) {
            switch kind {
            case .commands: return try applyCommands(bytes, &reader, from: sender, replica)
            case .due:
                applyDateOffset(bytes, &reader, to: replica)
                return applyDue(replica)
            case .verify: try applyVerify(bytes, &reader, from: sender, replica)
            case .split: try applySplit(bytes, &reader, replica)
            case .fence: return try applyFence(bytes, &reader, replica)
            case .begin:
                let node = NodeID(try reader.readUInt64(bytes))
                let epoch = LivenessEpoch(try reader.readUInt64(bytes))
                observeEpoch(node, epoch, replica)
                let position = replica.position.ofEpochChange(bytes, &reader)
                replica.machine.begin(node, epoch, at: position, output: output)
                processOutput(replica)
            case .query, .message, .committed, .refused, .leadership, .permit, .ownerResync,
                .checkpointRequest, .replacement, .largeCommands:
                throw ByteShortage()
            }
            return 1
        } catch {
            invariantFailed("an item of kind \(kind) in \(replica.descriptor.id) is damaged")
        }
    }

    /// Tells the range clock when the entry being applied comes from, or mentions, this node's
    /// current epoch.
    private func observeEpoch(_ node: NodeID, _ epoch: LivenessEpoch, _ replica: RangeReplica) {
        guard !replica.isLeading, node == address.node, epoch == self.epoch else { return }
        replica.clock.observeOwnEpoch(replica.time, at: now, steadyTime)
    }

    private func applyCommands(
        _ bytes: RawSpan, _ reader: inout ByteReader, from sender: WorkerAddress,
        _ replica: RangeReplica
    ) throws(ByteShortage) -> Int {
        let envelope = try CommandEnvelope(bytes, reader: &reader)
        if bytes.byteCount >= OpenBatches.bytesMin { replica.draft.open.remove(envelope) }
        observeEpoch(envelope.lane.node, envelope.lane.epoch, replica)
        let isStale = envelope.boundaryVersion != replica.descriptor.boundaryVersion
        switch replica.lanes.verdict(on: envelope.number, of: envelope.lane) {
        case .fenced: refuse(envelope, .fenced, to: sender)
        case .full: refuse(envelope, .busy, to: sender)
        case .repeated:
            metrics.repeats += 1
            CoverageMark.duplicateProposal.reach()
            respondToRepeat(envelope, at: replica.logIndex, to: sender, replica)
        case .gap: refuse(envelope, isStale ? .staleBoundary : .gap, to: sender, replica)
        case .accept where isStale: refuse(envelope, .staleBoundary, to: sender, replica)
        case .accept:
            let changes = try applyAll(envelope, bytes, &reader, from: sender, replica)
            return max(envelope.count, changes / RangeLimits.changesPerCommand, 1)
        }
        return max(envelope.count, 1)
    }

    /// Applies all commands of a batch and returns the number of changed pairs.
    private func applyAll(
        _ envelope: CommandEnvelope, _ bytes: RawSpan, _ reader: inout ByteReader,
        from sender: WorkerAddress, _ replica: RangeReplica
    ) throws(ByteShortage) -> Int {
        var position = replica.position
        position.epoch = envelope.lane.epoch
        if replica.version.marksFullLeaders { position.isLeaderFull = envelope.isLeaderFull }
        if responses.results.count > RangeLimits.keptBytesMax {
            responses.results = ByteWriter(capacity: 4096)
        }
        responses.results.removeAll()
        // `processOutput` takes the writes before this function returns.
        output.writes.lasting = bytes.borrowedBytes
        responses.results.append(bigEndian: UInt32(truncatingIfNeeded: envelope.count))
        for ordinal in 0..<envelope.count {
            position.ordinal = UInt32(truncatingIfNeeded: ordinal)
            _ = try reader.takeLengthPrefixed32(bytes)
            let command = try reader.takeLengthPrefixed32(bytes)
            replica.machine.apply(
                bytes.extracting(command.range), at: position, output: output)
            let size = output.result.count
            invariant(size <= RangeLimits.resultBytesMax, "result too large: \(size) bytes")
            responses.results.append(bigEndian: UInt32(truncatingIfNeeded: size))
            responses.results.append(output.result.bytes)
            output.result.removeAll()
        }
        metrics.commands += UInt64(envelope.count)
        replica.lanes.record(envelope.number, of: envelope.lane, result: responses.results.bytes)
        let changes = output.writes.count
        let operations = max(changes, envelope.count)
        if replica.balance.meter.count(operations) {
            sampleWrites(of: replica, operations: operations)
        }
        processOutput(replica)
        guard isVisible(replica.logIndex, replica) else {
            holdResponse(envelope, at: replica.logIndex, for: sender, replica)
            return changes
        }
        respond(.proposalResponse, to: sender) { writer in
            ProposalResponse(.applied, to: envelope, nextNumber: envelope.number + 1)
                .encode(into: &writer)
            writer.append(responses.results.bytes)
        }
        return changes
    }

    /// Responds to a batch from the lane's stored result. The batch was applied at or before the
    /// entry `index`.
    func respondToRepeat(
        _ envelope: CommandEnvelope, at index: UInt64, to sender: WorkerAddress,
        _ replica: RangeReplica
    ) {
        let next = replica.lanes.next(of: envelope.lane)
        replica.lanes.withResult(of: envelope.lane, number: envelope.number) { result in
            guard isVisible(index, replica) else {
                return holdResponse(envelope, at: index, for: sender, replica)
            }
            respond(.proposalResponse, to: sender) { writer in
                ProposalResponse(.applied, to: envelope, nextNumber: next).encode(into: &writer)
                writer.append(result)
            }
        }
    }

    private func holdResponse(
        _ envelope: CommandEnvelope, at index: UInt64, for sender: WorkerAddress,
        _ replica: RangeReplica
    ) {
        guard replica.isLeading else { return }
        replica.hold(envelope, index: index, for: sender, now: now)
        if !replica.granted.isEmpty {
            leasesDue = min(leasesDue, replica.granted.nextEnd(behind: index, at: now))
        }
    }

    private func applyDue(_ replica: RangeReplica) -> Int {
        replica.isDueProposed = false
        replica.machine.applyDue(at: replica.position, output: output)
        defer { processOutput(replica) }
        return RangeLimits.commandsPerSweepStep + output.writes.count
    }

    /// Fences a node's epochs up to the given one, both in the lane table and in the machine.
    private func applyFence(
        _ bytes: RawSpan, _ reader: inout ByteReader, _ replica: RangeReplica
    ) throws(ByteShortage) -> Int {
        let node = NodeID(try reader.readUInt64(bytes))
        let epoch = LivenessEpoch(try reader.readUInt64(bytes))
        var position = replica.position.ofEpochChange(bytes, &reader)
        position.repeatsFence = replica.lanes.floor(of: node) >= epoch
        replica.lanes.fence(node, through: epoch)
        if node == address.node { homeChanges += 1 }
        replica.machine.fence(node, through: epoch, at: position, output: output)
        defer { processOutput(replica) }
        return RangeLimits.commandsPerSweepStep + output.writes.count
    }
}
