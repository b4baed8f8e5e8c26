import Base

/// What leaves a host: writes to the engine first, then answers and refusals.
extension RangeHost {
    /// Carries out what one call of the machine wanted: stored first, then sent. Messages lie in
    /// the outbox already, which leaves at the end of the turn.
    func carryOut(_ replica: RangeReplica) {
        if output.writes.count > 0 { replica.engine.apply(output.writes) }
        for response in output.responses { give(response.ticket, response.bytes, replica) }
        if !output.reads.isEmpty {
            replica.reads += output.reads
            activate(replica)
        }
        if let released = output.releasedThrough, released > replica.releasedThrough {
            replica.releasedThrough = released
            release(replica)
        }
        output.removeAll()
        replica.nextDue = replica.machine.nextDue
        if !replica.isDueProposed { earliestDue = min(earliestDue, replica.due) }
    }

    private func give(_ ticket: QueryTicket, _ part: ByteRange, _ replica: RangeReplica) {
        guard let open = tickets.remove(ticket) else { return }
        // Cut while the machine was at it: the answer may lack what went to the other half.
        guard open.query.boundaryVersion == replica.descriptor.boundaryVersion else {
            refuse(open.query, .staleBoundary, to: open.address, replica)
            return
        }
        respond(.queryResponse, to: open.address) { writer in
            QueryResponse(.answered, to: open.query).encode(into: &writer)
            writer.append(UnsafeRawBufferPointer(rebasing: output.responseBytes.bytes[part.range]))
        }
    }

    /// Lets the answers go that need no longer wait.
    func release(_ replica: RangeReplica) {
        tellInForce(replica)
        let released = replica.held.filter { isInForce($0.until, $0.index, replica) }
        if released.isEmpty { return }
        replica.held.removeAll { isInForce($0.until, $0.index, replica) }
        for response in released {
            respondToRepeat(response.envelope, at: response.index, to: response.address, replica)
        }
    }

    func refuse(
        _ envelope: CommandEnvelope, _ status: ProposalStatus, to sender: WorkerAddress,
        _ replica: RangeReplica? = nil
    ) {
        metrics.refusals += 1
        // Without the replica this is said before the log has been asked: no number is known.
        let next = replica?.lanes.next(of: envelope.lane) ?? 0
        respond(.proposalResponse, to: sender) { writer in
            ProposalResponse(status, to: envelope, nextNumber: next).encode(into: &writer)
            if status == .staleBoundary { encodeUpdate(of: envelope.range, into: &writer) }
            if status == .notLeader { writer.append(hint: leader(of: envelope.range)) }
        }
    }

    func refuse(
        _ query: Query, _ status: QueryStatus, to sender: WorkerAddress,
        _ replica: RangeReplica? = nil
    ) {
        metrics.refusals += 1
        respond(.queryResponse, to: sender) { writer in
            QueryResponse(status, to: query).encode(into: &writer)
            if status == .staleBoundary { encodeUpdate(of: query.range, into: &writer) }
            if status == .notLeader { writer.append(hint: leader(of: query.range)) }
        }
    }

    /// As the replica here has it, or what others have told.
    func leader(of range: RangeID) -> WorkerAddress? {
        guard let replica = replicaByID[range], !isDismissed(replica) else {
            return map.descriptor(range)?.leader
        }
        return replica.descriptor.leader
    }

    /// The range as it is now and what follows it: the other parts of what it was.
    private func encodeUpdate(of range: RangeID, into writer: inout ByteWriter) {
        guard let own = map.descriptor(range) else {
            RangeDescriptor.encode([], into: &writer)
            return
        }
        let near = map.overlapping(
            range.store, KeyBounds(start: own.bounds.start, end: nil))
        RangeDescriptor.encode(
            Array(near.prefix(RangeLimits.descriptorsPerResponse)), into: &writer)
    }

    /// Sends an answer, unless the knob has other plans. The leader alone answers.
    func respond(
        _ kind: MessageKind, to receiver: WorkerAddress, _ write: (inout ByteWriter) -> Void
    ) {
        if sendBuffer.isMuted { return }
        switch fault?.departure() ?? .sent {
        case .sent: sendBuffer.send(kind, to: receiver, write)
        case .lost: break
        case .delayed(let turns):
            var frame = ByteWriter()
            write(&frame)
            delayed.append(turn: turnNumber + turns, kind, to: receiver, frame.array)
        }
    }
}
