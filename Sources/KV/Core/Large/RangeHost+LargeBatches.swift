import Base

/// The leader's side of a large batch. It charges the memory, and fetches the batch straight into
/// its log entry.
///
/// ```
///   batchOffer:  command envelope | size of the commands u32
///
///   offer -> `LargeIntake` -> queue -> entry and `EntryStub` -> consensus
/// ```
/// A `LargeWanted` at the end of the commands tells the proposer that its lane may continue.
extension RangeHost {
    /// Another loop can fill a pool, or the limit can fall, while this one holds entries. The
    /// node replicates no large entry until this loop has noticed that.
    private static var heldRecordsReviewInterval: Duration { .milliseconds(100) }

    func receiveOffer(_ body: RawSpan, from sender: WorkerAddress) throws(ByteShortage) {
        var reader = ByteReader(body)
        let envelope = try CommandEnvelope(body, reader: &reader)
        let head = body.extracting(0..<reader.offset).array
        let size = Int(try reader.readUInt32(body))
        let version = head.withUnsafeBytes(CommandEnvelope.proposerVersion)
        guard envelope.number > 0, version.pullsLargeRecords, sendBuffer.large != nil,
            version <= sendBuffer.versions.supported.newest
        else { throw ByteShortage() }
        guard let replica = replicaByID[envelope.range], replica.isLeading else {
            return refuse(envelope, .notLeader, to: sender)
        }
        let name = LargeName(
            .batch, range: envelope.range, era: envelope.lane.epoch.rawValue,
            number: envelope.number, variant: envelope.boundaryVersion)
        let offer = LargeIntake.Offer(
            name, from: sender, size: size, headroom: LargeBatch.headBytes + head.count, item: head)
        if envelope.number < replica.lanes.next(of: envelope.lane) {
            // The lane still has the result.
            enqueue(.commands, from: sender, replica) { writer in
                writer.append(head)
                writer.patch(bigEndian: UInt32(0), at: writer.count - 4)
            }
            confirm(offer)
        } else if replica.draft.open.contains(envelope, term: replica.descriptor.leaderTerm) {
            confirm(offer)
        } else if isBusy(replica) || !largeBatches.add(offer, now: now) {
            refuse(envelope, .busy, to: sender)
        }
        largeDue = .zero
    }

    private func confirm(_ offer: LargeIntake<[UInt8]>.Offer) {
        sendBuffer.send(.largeWanted, to: offer.source) {
            LargeWanted(offer.name, offset: offer.size, count: 0).encode(into: &$0)
        }
    }

    func receiveBatchPart(_ body: RawSpan, from sender: WorkerAddress) throws(ByteShortage) {
        guard
            let (offer, record) = try largeBatches.receivePart(
                body, from: sender, sendBuffer, now: now)
        else { return }
        largeDue = .zero
        guard let record else { return }
        UnsafeMutableRawBufferPointer(rebasing: record.mutableBytes[LargeBatch.headBytes...])
            .copyBytes(from: offer.item)
        guard let envelope = Self.envelope(inEntry: record) else { throw ByteShortage() }
        guard let replica = replicaByID[envelope.range] else {
            return refuse(envelope, .notLeader, to: sender)
        }
        replica.queue.attach(record)
        enqueue(.largeCommands, from: sender, replica) { _ in }
        confirm(offer)
    }

    /// Returns nil unless the entry has a whole batch.
    private static func envelope(inEntry entry: LargeRecord) -> CommandEnvelope? {
        entry.withBytes { bytes in
            let span = RawSpan(_unsafeBytes: bytes)
            var reader = ByteReader(offset: LargeBatch.headBytes, end: bytes.count)
            guard let envelope = try? CommandEnvelope(span, reader: &reader) else { return nil }
            return envelope.isWhole(span, reader: reader) ? envelope : nil
        }
    }

    /// Like `collect`, or like `commit` without consensus. Returns the cost against the turn.
    @inline(never)
    func proposeLarge(_ item: HostItem, of replica: RangeReplica) -> Int {
        let entry = replica.queue.takeRecord()
        guard let envelope = Self.envelope(inEntry: entry) else { return 1 }
        guard let consensus else { return commitLarge(entry, from: item.from, to: replica) }
        guard replica.isLeading else {
            refuse(envelope, .notLeader, to: item.from)
            return 1
        }
        // The response to an earlier copy is under way.
        guard envelope.number >= replica.lanes.next(of: envelope.lane),
            replica.draft.open.insert(envelope, term: replica.descriptor.leaderTerm)
        else { return 1 }
        propose(replica)
        complete(entry, from: item.from, time: time(of: replica), replica)
        guard let stub = entry.withBytes(EntryStub.init(entry:)),
            let ticket = sendBuffer.large?.deposit(entry)
        else {
            replica.draft.open.remove(envelope)
            refuse(envelope, .busy, to: item.from)
            return 1
        }
        var marks = MarkedProposal(range: envelope.range, isTransient: false)
        marks.bodyTicket = ticket
        sendBuffer.send(.markedProposal, to: consensus) { writer in
            marks.encode(into: &writer)
            writer.append(stub.bytes)
        }
        return 1
    }

    /// Writes the heads of the entry and of its item, and what the leader adds to the batch.
    private func complete(
        _ entry: LargeRecord, from sender: WorkerAddress, time: WallTime, _ replica: RangeReplica
    ) {
        let batch = UnsafeMutableRawBufferPointer(
            rebasing: entry.mutableBytes[LargeBatch.headBytes...])
        var head = ByteWriter(capacity: LargeBatch.headBytes)
        LogEntry.begin(&head, version: max(replica.version, sendBuffer.versions.active), time: time)
        LogEntry.raise(&head, to: CommandEnvelope.proposerVersion(UnsafeRawBufferPointer(batch)))
        HostItem.append(.commands, from: sender, to: &head) { _ in }
        head.patch(bigEndian: UInt32(entry.count - LogEntry.headSize - 4), at: LogEntry.headSize)
        entry.mutableBytes.copyMemory(from: head.bytes)
        batch.storeBytes(
            of: CommandEnvelope.timeField(time, of: replica).milliseconds.bigEndian,
            toByteOffset: CommandEnvelope.timeOffset, as: UInt64.self)
        if annotateCommand != nil { annotate(batch, of: replica) }
    }

    private func commitLarge(
        _ entry: LargeRecord, from sender: WorkerAddress, to replica: RangeReplica
    ) -> Int {
        replica.time = time(of: replica)
        replica.version = sendBuffer.versions.active
        complete(entry, from: sender, time: replica.time, replica)
        return withEntry(entry) { bytes in
            let batch = bytes.extracting(LargeBatch.headBytes..<bytes.byteCount)
            return apply(.commands, batch, from: sender, to: replica)
        }
    }

    /// Like `applyEntry`. An entry that has left memory is read first, and its item is put back.
    @inline(never)
    func applyLarge(_ entry: CommittedEntry, to replica: RangeReplica) -> Int {
        var record: LargeRecord?
        if case .stored(let place, let checksum)? = entry.large {
            record = largeReads.takeEntry(of: entry.range)
            guard entry.index > replica.installedIndex else { return 1 }
            if record == nil {
                largeReads.add(.entry(place, checksum: checksum), of: entry.range, now: now)
                replica.queue.pause()
                largeDue = .zero
            }
        } else {
            record = replica.queue.takeRecord()
        }
        guard let record else { return 1 }
        if let envelope = Self.envelope(inEntry: record) { replica.draft.open.remove(envelope) }
        return withEntry(record) { apply(entry, $0, to: replica) }
    }

    /// Lets the machine and the engine refer to the entry.
    private func withEntry(_ entry: LargeRecord, _ body: (RawSpan) -> Int) -> Int {
        let tailBytesMin = output.writes.tailBytesMin
        output.writes.entry = entry
        output.writes.tailBytesMin = min(tailBytesMin, sendBuffer.largeBytesMin)
        defer {
            output.writes.entry = nil
            output.writes.tailBytesMin = tailBytesMin
            largeDue = .zero
        }
        return entry.withBytes { body(RawSpan(_unsafeBytes: $0)) }
    }

    /// Continues everything that waits for `LargeMemory`, and sets `largeDue`.
    @inline(never)
    func reviewLargeRecords() {
        largeDue = .distantFuture
        guard let memory = sendBuffer.large else { return }
        let refused = largeBatches.remove { offer in
            replicaByID[offer.name.range].map { !$0.isLeading || isOutOfDisk($0) } ?? true
        }
        for offer in refused {
            var reader = ByteReader(end: offer.item.count)
            let head = offer.item
            guard let envelope = try? CommandEnvelope(head.span.bytes, reader: &reader) else {
                continue
            }
            let isLeading = replicaByID[envelope.range]?.isLeading == true
            refuse(envelope, isLeading ? .busy : .notLeader, to: offer.source)
        }
        // The proposer of a failed transfer offers its batch again.
        if largeBatches.nextDeadline <= now { _ = largeBatches.advance(sendBuffer, now: now) }
        for read in largeReads.begin(in: memory, sendBuffer, now: now) { begin(read) }
        largeDue = min(largeDue, largeBatches.nextDeadline)
        if largeReads.hasWaiting { largeDue = min(largeDue, now + LargeMemory.pollInterval) }
        guard checkpointer.holdsRecords else { return }
        if memory.isShortForEntries { requestCheckpoint() }
        largeDue = min(largeDue, now + Self.heldRecordsReviewInterval)
    }
}
