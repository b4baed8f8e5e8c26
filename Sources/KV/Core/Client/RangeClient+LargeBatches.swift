import Base

/// The proposer's side of a large batch. It offers the batch, and the leader fetches it once it has
/// memory: see `RangeHost+LargeBatches`. The lane sends nothing else in between.
extension RangeClient {
    /// Like the other `propose`, for a command that consists of what `head` writes, the record, and
    /// what `tail` writes. The record is not copied, and is released when the command is applied.
    package func propose(
        _ store: StoreKind, key: RawSpan, token: UInt64, now: Instant, record: LargeRecord,
        mayExceedLimits: Bool = false, head: (inout ByteWriter) -> Void,
        tail: (inout ByteWriter) -> Void
    ) -> ProposalRefusal? {
        if let refusal = refusal(of: key) { return refusal }
        guard let route = route(store, key) else { return .noRange }
        guard mayExceedLimits || route.hasRoomForCommand else { return .tooManyWaiting }
        let batch = addBatch(to: route, now: now)
        batch.bytes.append(lengthPrefixed32: key)
        let lengthOffset = batch.bytes.count
        batch.bytes.append(bigEndian: UInt32(0))
        head(&batch.bytes)
        let recordOffset = batch.bytes.count
        tail(&batch.bytes)
        let size = batch.bytes.count + record.count - lengthOffset - 4
        guard size <= RangeLimits.commandBytesMax else {
            recycle(route.waiting.removeLast())
            return .tooLarge
        }
        batch.bytes.patch(bigEndian: UInt32(size), at: lengthOffset)
        batch.attach(record, at: recordOffset)
        batch.tokens.append(token)
        route.waitingCommands += 1
        route.waitingBytes += batch.bytes.count - CommandEnvelope.headBytes
        markDirty(route)
        return nil
    }

    /// Returns false if the leader may be unable to fetch the batch, which is then in one piece.
    @inline(never)
    func offer(
        _ batch: CommandBatch, of route: ClientRoute, to leader: WorkerAddress,
        _ sendBuffer: SendBuffer
    ) -> Bool {
        guard sendBuffer.large != nil, sendBuffer.versions.active.pullsLargeRecords else {
            batch.inlineRecord()
            return false
        }
        if batch.record == nil { batch.detachCommands() }
        route.offeredNumber = batch.number
        sendBuffer.send(.batchOffer, to: leader) { writer in
            let head = batch.bytes.bytes.prefix(CommandEnvelope.headBytes)
            writer.append(UnsafeRawBufferPointer(rebasing: head))
            writer.append(bigEndian: UInt32(batch.byteCount - head.count))
        }
        return true
    }

    /// Handles a frame of kind `largeWanted` that names a batch.
    package func receiveWanted(
        _ body: RawSpan, from sender: WorkerAddress, _ sendBuffer: SendBuffer, now: Instant
    ) {
        guard let wanted = try? LargeWanted(body) else { return damagedFrames += 1 }
        let (name, isLocal) = (wanted.name, sender.node == address.node)
        guard name.era == epoch.rawValue, let route = routeByRange[name.range],
            let batch = route.inFlight.first(where: {
                $0.number == name.number && $0.boundaryVersion == name.variant
                    && $0.range == name.range
            }), let record = batch.record
        else { return wanted.respond(with: nil, to: sender, isLocal: isLocal, sendBuffer) }
        route.heardAt = now
        let (first, cut) = (CommandEnvelope.headBytes, batch.recordOffset)
        guard wanted.offset < batch.byteCount - first else {
            return resume(after: batch.number, of: route, sendBuffer)
        }
        route.offerHeardAt = now
        if !route.isStopped { awaitResponse(of: route, attempts: 0, now) }
        let head = UnsafeRawBufferPointer(rebasing: batch.bytes.bytes[first..<cut])
        let tail = UnsafeRawBufferPointer(rebasing: batch.bytes.bytes[cut...])
        wanted.respond(withBytes: head, at: 0, to: sender, sendBuffer)
        wanted.respond(with: record, at: head.count, to: sender, isLocal: isLocal, sendBuffer)
        wanted.respond(withBytes: tail, at: head.count + record.count, to: sender, sendBuffer)
    }

    /// Continues the lane after the leader has taken a batch.
    private func resume(after number: UInt64, of route: ClientRoute, _ sendBuffer: SendBuffer) {
        guard number == route.offeredNumber, let leader = route.descriptor.leader else { return }
        resend(after: number, of: route, to: leader, sendBuffer)
        if !route.waiting.isEmpty { markDirty(route) }
    }

    /// Continues the lane after a batch has been applied, if its leader has not said that it took
    /// the batch.
    @inline(never)
    func completeOffer(_ number: UInt64, of route: ClientRoute) {
        guard number == route.offeredNumber else { return }
        route.offeredNumber = 0
        guard route.inFlight.last?.number != number else { return }
        route.mustResend = true
        markDirty(route)
    }

    /// Whether a command that was proposed to `range` no later than `moment` has no response yet.
    package func hasPendingCommand(in range: RangeID, proposedBy moment: Instant) -> Bool {
        guard let route = routeByRange[range],
            let oldest = route.inFlight.first ?? route.waiting.first
        else { return false }
        return oldest.createdAt <= moment
    }
}
