import Base
import RangeAPI
import MQTT

/// Outboxes store messages that must survive a node failure until they are fanned out.
///
/// ```
///   outboxPut --commit--> entry --outboxReady--> home worker: match, insert with source,
///                           |                                          |       deliver
///                           +<-------------- outboxDone ---------------+
/// ```
/// Entries are sent in sequence order, at most `InboxLimits.outboxWindow` at a time. They are
/// resent after a leader change or after `retryMilliseconds`. Receivers deduplicate them by source.
///
/// The window has at most one large entry. That is read from the store once the pool `forwards` has
/// room, so that a backlog waits on disk.
extension InboxMachine {
    /// `record` is that of the only item within a large entry, which the store then shares.
    func outboxPut(
        _ command: OutboxPutCommand, record: UnsafeRawBufferPointer? = nil,
        _ position: ApplyPosition, _ output: MachineOutput
    ) {
        var result = OutboxPutResult(items: [])
        for item in command.items {
            result.items.append(
                outboxPut(command.tenant, item, command.options, record, position, output))
        }
        output.result.append(status: .ok)
        result.encode(into: &output.result)
    }

    private func outboxPut(
        _ tenant: [UInt8], _ item: OutboxPutCommand.Item, _ options: OutboxPutCommand.Options,
        _ record: UnsafeRawBufferPointer?, _ position: ApplyPosition, _ output: MachineOutput
    ) -> OutboxPutResult.Item {
        let index = find(SessionName(tenant: tenant, clientID: item.clientID))
        guard index >= 0, sessions[index].pointee.kind == .stored else {
            return .init(status: .noSession, sequence: 0)
        }
        guard item.ownerEpoch.rawValue == sessions[index].pointee.ownerEpoch else {
            return .init(status: .staleOwner, sequence: 0)
        }
        let extras = extras(index)
        if let known = extras.inbound(item.packetID) {
            guard known.refusal == .refused else {
                return .init(status: .duplicate, sequence: known.sequence)
            }
            if options.contains(.isRedelivery), known.fingerprint.mayEqual(item.fingerprint) {
                return .init(status: .quotaExceeded, sequence: known.sequence)
            }
            removeInbound(index, at: extras.inboundIndex(item.packetID), output)
        }
        if extras.inbound.count >= InboxLimits.inboundPacketIDsMax {
            evictOldRefusals(index, output)
        }
        guard extras.outbox.count < InboxLimits.outboxEntriesMax,
            extras.inbound.count < InboxLimits.inboundPacketIDsMax
        else {
            return .init(status: .quotaExceeded, sequence: 0)
        }
        let sequence = item.record.withUnsafeBytes {
            appendOutbox(
                index, willNumber: 0, byteCount: UInt32($0.count), record: record ?? $0, position,
                output)
        }
        let inbound = SessionExtras.Inbound(
            packetID: item.packetID, refusal: options.contains(.isRefusable) ? .possible : .never,
            fingerprint: item.fingerprint, sequence: sequence)
        extras.inbound.insert(inbound, at: extras.inboundIndex(item.packetID))
        putInbound(index, inbound, output)
        let isCrowded = extras.outbox.count > InboxLimits.outboxEntriesHighWater
        return .init(status: isCrowded ? .crowded : .ok, sequence: sequence)
    }

    func outboxPublish(
        _ command: OutboxPublishCommand, _ position: ApplyPosition, _ output: MachineOutput
    ) {
        guard QueueRole(command.publisher.clientID).acceptsOutboxPublish else {
            return output.result.append(status: .malformed)
        }
        var index = find(command.publisher)
        if index < 0 {
            index = create(command.publisher, .residue)
            sessions.setIncarnation(index, newIncarnation(index, position))
        }
        let extras = extras(index)
        var item = OutboxPutResult.Item(status: .ok, sequence: 0)
        if let known = extras.idempotency.first(where: { $0.key == command.idempotencyKey }) {
            let isSame = known.fingerprint == command.fingerprint
            item = .init(status: isSame ? .duplicate : .keyReused, sequence: known.sequence)
        } else if extras.outbox.count >= InboxLimits.outboxEntriesMax
            || extras.idempotency.count >= InboxLimits.idempotencyKeysMax
        {
            item.status = .quotaExceeded
        } else {
            item.sequence = command.record.withUnsafeBytes {
                appendOutbox(
                    index, willNumber: 0, byteCount: UInt32($0.count), record: $0, position,
                    output)
            }
            remember(index, command, item.sequence, output)
        }
        putMetaOrRemove(index, output)
        output.result.append(status: .ok)
        OutboxPutResult(items: [item]).encode(into: &output.result)
    }

    private func remember(
        _ index: Int32, _ command: OutboxPublishCommand, _ sequence: UInt64, _ output: MachineOutput
    ) {
        let expiresAt = time.milliseconds + InboxLimits.idempotencyMilliseconds
        let mark = SessionExtras.IdempotencyMark(
            key: command.idempotencyKey, sequence: sequence, expiresAt: expiresAt,
            fingerprint: command.fingerprint)
        extras(index).idempotency.append(mark)
        putIdempotencyKey(index, mark, output)
        schedule(index)
    }

    /// Appends an outbox entry that holds either its record or the number of the will whose row
    /// holds the record.
    ///
    /// Value: version u8, will number u64 (0: the record follows), bytes u32, then the record or
    /// the `WillCause`.
    @discardableResult
    func appendOutbox(
        _ index: Int32, willNumber: UInt64, byteCount: UInt32, record: UnsafeRawBufferPointer?,
        cause: WillCause = .unknown, _ position: ApplyPosition, _ output: MachineOutput
    ) -> UInt64 {
        let extras = extras(index)
        // After a recovery, skip ahead: receivers may have seen sequence numbers that the range has
        // lost.
        extras.outboxNext = max(extras.outboxNext, position.recoveries << 32)
        let sequence = extras.outboxNext
        extras.outboxNext += 1
        if extras.outboxOrigin == 0 {
            extras.outboxOrigin = BodyID.stamp(time, position)
            putCounters(index, output)
        }
        beginKey(index, .outbox, sequence)
        beginValue()
        value.append(bigEndian: willNumber)
        value.append(bigEndian: byteCount)
        if let record, cause == .unknown {
            insert(endingWith: record, output)
        } else {
            if let record { value.append(record) }
            cause.encode(into: &value)
            insert(output)
        }
        extras.outbox.append(
            .init(sequence: sequence, willNumber: willNumber, byteCount: byteCount, cause: cause))
        addWork(index)
        guard leaderTerm != nil else { return sequence }
        let isNext = extras.emittedThrough + 1 == sequence || extras.outbox.count == 1
        if let record, isNext, !extras.isReadingOutbox,
            extras.isWithinWindow(sequence), record.count < output.sendBuffer.attachedBytesMin
        {
            emitOutbox(index, sequence, will: nil, record, output)
        } else {
            pumpOutbox(index, output)
        }
        return sequence
    }

    /// The will rows of a record without a client hold delayed messages.
    func hasWills(_ index: Int32) -> Bool { sessions[index].pointee.role.hasWills }

    /// Sends an entry to the home worker for fan-out.
    private func emitOutbox(
        _ index: Int32, _ sequence: UInt64, will: WillCause?, _ record: UnsafeRawBufferPointer,
        _ output: MachineOutput
    ) {
        let extras = extras(index)
        let name = name(index)
        let source = OutboxSource(
            identity: InboxKeys.identity(tenant: name.tenant, clientID: name.clientID),
            origin: extras.outboxOrigin, sequence: sequence)
        extras.emittedThrough = sequence
        extras.emittedAt = time.milliseconds
        output.sendBuffer.send(.outboxReady, to: options.home) { writer in
            writer.append(InboxLimits.formatVersion)
            name.encode(into: &writer)
            source.encode(into: &writer)
            writer.append(
                (will == nil ? 0 : 1) | (extras.hasDoneEntry(after: sequence) ? 2 : 0) as UInt8)
            writer.append(bytes32: record)
            will?.encode(into: &writer)
        }
    }

    /// Reads the entries that are within the window and have not been sent yet.
    func pumpOutbox(_ index: Int32, _ output: MachineOutput) {
        guard leaderTerm != nil, let extras = sessions[index].pointee.extras,
            !extras.isReadingOutbox, !extras.awaitsDetach
        else { return }
        var entries = extras.outbox.prefix(InboxLimits.outboxWindow).filter {
            $0.sequence > extras.emittedThrough && extras.isWithinWindow($0.sequence)
        }
        guard !entries.isEmpty else { return }
        let largeBytes = extras.endAtLarge(&entries, bytesMin: output.sendBuffer.attachedBytesMin)
        guard !entries.isEmpty else { return }
        var keys: [[UInt8]] = []
        for entry in entries {
            if entry.willNumber > 0 {
                beginKey(index, .will, entry.willNumber)
            } else {
                beginKey(index, .outbox, entry.sequence)
            }
            keys.append(key.array)
        }
        extras.isReadingOutbox = true
        let page = EntryPage(keys: keys, largeBytes: largeBytes)
        _ = read(index, page, byteCount: 0, .outbox(entries), in: .forwards, output)
    }

    func completeOutboxRead(
        _ index: Int32, _ entries: [SessionExtras.OutboxEntry], _ values: [[UInt8]?],
        _ large: LargeRecord?, _ output: MachineOutput
    ) {
        guard let extras = sessions[index].pointee.extras else { return }
        extras.isReadingOutbox = false
        for (entry, value) in zip(entries, values) {
            guard entry.sequence > extras.emittedThrough,
                extras.outbox.contains(where: { $0.sequence == entry.sequence })
            else { continue }
            let head = entry.willNumber > 0 ? 1 : 13
            // Stop at an entry that cannot be read, to preserve the order. It is retried later.
            guard let value, value.count >= head else { return }
            if let large, entry.sequence == entries.last?.sequence {
                output.sendBuffer.attach(large, to: options.home, as: .push)
            }
            value.withUnsafeBytes {
                emitOutbox(
                    index, entry.sequence,
                    will: entry.willNumber > 0 && hasWills(index) ? entry.cause : nil,
                    UnsafeRawBufferPointer(rebasing: $0[head...]), output)
            }
        }
        pumpOutbox(index, output)
    }

    func outboxDone(
        _ command: OutboxDoneCommand, _ position: ApplyPosition, _ output: MachineOutput
    ) {
        guard command.outcome == nil || position.version.reportsDroppedPublishes else {
            return output.result.append(status: .malformed)
        }
        var result = BatchResult(statuses: [])
        for item in command.items {
            let index = find(SessionName(tenant: command.tenant, clientID: item.clientID))
            result.statuses.append(index < 0 ? .noSession : .ok)
            guard index >= 0 else { continue }
            if let origin = command.origin, origin != sessions[index].pointee.extras?.outboxOrigin {
                continue
            }
            for sequence in item.sequences {
                recordOutcome(
                    index, sequence, isQueueFull: command.isQueueFull, keyed: command.outcome,
                    output)
            }
            outboxDone(index, item.sequences, output)
        }
        output.result.append(status: .ok)
        result.encode(into: &output.result)
    }

    private func outboxDone(_ index: Int32, _ sequences: [UInt64], _ output: MachineOutput) {
        guard let extras = sessions[index].pointee.extras else { return }
        for sequence in sequences {
            guard let at = extras.outbox.firstIndex(where: { $0.sequence == sequence }) else {
                continue
            }
            let entry = extras.outbox.remove(at: at)
            beginKey(index, .outbox, sequence)
            delete(output)
            if entry.willNumber > 0 {
                beginKey(index, .will, entry.willNumber)
                delete(output)
            }
            if entry.willNumber > 0, hasWills(index) {
                let session = sessions[index]
                workSummary.wills.add(
                    -1, tenant: session.pointee.tenant, bucket: session.pointee.bucket)
                if !extras.hasWillInOutbox { reportWillsPublished(index, output) }
            }
            if sequence + 1 == extras.outboxNext { putCounters(index, output) }
        }
        if !extras.hasWork { dropWork(index) }
        if extras.delayed != nil { schedule(index) }
        pumpOutbox(index, output)
        if sessions[index].pointee.kind == .residue { putMetaOrRemove(index, output) }
    }

    func pubrelReceived(_ command: PubrelReceivedCommand, _ output: MachineOutput) {
        var result = BatchResult(statuses: [])
        for item in command.items {
            result.statuses.append(pubrelReceived(command.tenant, item, output))
        }
        output.result.append(status: .ok)
        result.encode(into: &output.result)
    }

    private func pubrelReceived(
        _ tenant: [UInt8], _ item: PubrelReceivedCommand.Item, _ output: MachineOutput
    ) -> InboxStatus {
        let index = find(SessionName(tenant: tenant, clientID: item.clientID))
        guard index >= 0, sessions[index].pointee.kind == .stored else { return .noSession }
        guard item.ownerEpoch.rawValue == sessions[index].pointee.ownerEpoch else {
            return .staleOwner
        }
        guard let extras = sessions[index].pointee.extras else { return .ok }
        for packetID in item.packetIDs {
            let at = extras.inboundIndex(packetID)
            guard at < extras.inbound.count, extras.inbound[at].packetID == packetID else {
                continue
            }
            removeInbound(index, at: at, output)
        }
        return .ok
    }

    // MARK: Pending work

    /// Adds a record to `work`, the list of records with pending outbox entries or intents.
    func addWork(_ index: Int32) {
        let extras = extras(index)
        guard extras.workPosition < 0 else { return }
        extras.workPosition = Int32(work.count)
        work.append(index)
        scheduleRetry()
    }

    func dropWork(_ index: Int32) {
        guard let extras = sessions[index].pointee.extras, extras.workPosition >= 0 else { return }
        let position = Int(extras.workPosition)
        extras.workPosition = -1
        // Keep the position if entries remain, so that a record that moves to the other half of a
        // split resumes where it was.
        if extras.outbox.isEmpty { extras.emittedThrough = extras.outboxNext - 1 }
        guard let last = work.popLast(), last != index else { return }
        work[position] = last
        self.extras(last).workPosition = Int32(position)
    }

    /// Resends a record's pending intents and outbox entries from the start.
    func emitWork(_ index: Int32, _ output: MachineOutput) {
        guard let extras = sessions[index].pointee.extras else { return }
        // The rows do not store when a carrier started, so restart the timeouts now.
        extras.intents.restartTimeouts(at: time.milliseconds)
        emitIntents(index, from: 0, output)
        pumpOutboxAgain(index, extras, output)
    }

    private func pumpOutboxAgain(
        _ index: Int32, _ extras: SessionExtras, _ output: MachineOutput
    ) {
        extras.emittedThrough = 0
        extras.awaitsDetach = false
        extras.emittedAt = time.milliseconds
        pumpOutbox(index, output)
    }

    func scheduleRetry() {
        guard leaderTerm != nil, !work.isEmpty, workSummary.nextRetry == .max else { return }
        workSummary.nextRetry = time.milliseconds + InboxLimits.retryMilliseconds
    }

    /// Resends the intents and outbox entries that are still pending after their timeout.
    func retryWork(_ output: MachineOutput) {
        guard time.milliseconds >= workSummary.nextRetry else { return }
        let slice = workSummary.nextRetrySlice(of: work.count)
        for index in work[slice] {
            guard let extras = sessions[index].pointee.extras else { continue }
            emitOverdueIntents(index, output)
            if !extras.outbox.isEmpty,
                extras.emittedAt + InboxLimits.retryMilliseconds <= time.milliseconds
            {
                pumpOutboxAgain(index, extras, output)
            }
        }
        guard slice.lowerBound == 0 else { return }
        workSummary.nextRetry = .max
        scheduleRetry()
    }
}

extension SessionExtras {
    /// Shortens the entries of a read, so that they end with the oldest large entry of the outbox,
    /// or before a later one. Returns the size of the large entry among them, or 0.
    fileprivate func endAtLarge(_ entries: inout [OutboxEntry], bytesMin: Int) -> Int {
        guard let at = entries.firstIndex(where: { $0.byteCount >= bytesMin }) else { return 0 }
        let isOldest = outbox.first { $0.byteCount >= bytesMin } == entries[at]
        entries.removeSubrange((isOldest ? at + 1 : at)...)
        return isOldest ? Int(entries[at].byteCount) : 0
    }

    /// A recovery skips sequence numbers, so only those since the same recovery are compared.
    fileprivate func hasDoneEntry(after sequence: UInt64) -> Bool {
        guard sequence >> 32 == outboxNext >> 32,
            let at = outbox.firstIndex(where: { $0.sequence == sequence })
        else { return false }
        return outboxNext - sequence > outbox.count - at
    }

    /// Whether `sequence` is close enough to the oldest pending entry for the receivers'
    /// deduplication windows to cover both.
    fileprivate func isWithinWindow(_ sequence: UInt64) -> Bool {
        guard let oldest = outbox.first?.sequence else { return true }
        return sequence - oldest < UInt64(InboxLimits.outboxWindow)
    }

    /// Returns the index of a packet ID in `inbound`, or the index at which to insert it.
    func inboundIndex(_ packetID: UInt16) -> Int {
        inbound.indices.partitionPoint { inbound[$0].packetID >= packetID }
    }
}
