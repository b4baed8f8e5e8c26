import Base

/// The output of a host: engine writes first, then responses and rejections.
extension RangeHost {
    /// Executes the effects of one machine call: writes first, then responses. Messages are already
    /// in the send buffer, which is flushed at the end of the turn.
    func processOutput(_ replica: RangeReplica) {
        if !output.reads.isEmpty { takeReads(replica) }
        if output.writes.count > 0 {
            replica.engine.apply(output.writes)
            replica.emptyEntries = 0
        }
        for response in output.responses { give(response.ticket, response.bytes, replica) }
        output.removeAll()
        replica.nextDue = replica.machine.nextDue
        if !replica.isDueProposed { earliestDue = min(earliestDue, replica.due) }
        scheduleDateReview(of: replica)
    }

    private func give(_ ticket: QueryTicket, _ part: ByteRange, _ replica: RangeReplica) {
        let attached = output.attachment?.ticket == ticket ? output.attachment.take() : nil
        guard let open = responses.tickets.remove(ticket) else { return }
        // The range was split while the query was pending. The response may lack data that moved to
        // the other half.
        let isCurrent = open.query.boundaryVersion == replica.descriptor.boundaryVersion
        recordResponse(to: open, bytes: isCurrent ? Int(part.count) : 0)
        guard isCurrent else {
            refuse(open.query, .staleBoundary, to: open.address, replica)
            return
        }
        func write(into writer: inout ByteWriter) {
            QueryResponse(.answered, to: open.query).encode(into: &writer)
            writer.append(UnsafeRawBufferPointer(rebasing: output.responseBytes.bytes[part.range]))
        }
        guard let attached else { return respond(.queryResponse, to: open.address, write) }
        if open.address.node != address.node {
            recordResponse(to: open, bytes: attached.record.count)
        }
        sendBuffer.attach(attached.record, to: open.address, as: .response)
        sendBuffer.send(.queryResponse, to: open.address, write)
    }

    /// Sends the held responses that no longer need to wait.
    func release(_ replica: RangeReplica) {
        reportVisibleIndex(replica)
        let released = replica.held.filter { isVisible($0.index, replica) }
        if released.isEmpty { return }
        replica.held.removeAll { isVisible($0.index, replica) }
        for response in released {
            respondToRepeat(response.envelope, at: response.index, to: response.address, replica)
        }
    }

    func refuse(
        _ envelope: CommandEnvelope, _ status: ProposalStatus, to sender: WorkerAddress,
        _ replica: RangeReplica? = nil
    ) {
        metrics.refusals += 1
        // Without `replica` the batch is rejected before it reaches the log, so the next number is
        // unknown.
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

    /// The leader of a range according to the local replica, or else according to the range map.
    func leader(of range: RangeID) -> WorkerAddress? {
        guard let replica = replicaByID[range], !isDismissed(replica) else {
            return map.descriptor(range)?.leader
        }
        return replica.descriptor.leader
    }

    /// Encodes the range's current descriptor and the following ones, which cover the other parts
    /// of a split.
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

    /// Sends a response, unless fault injection drops or delays it. Only the leader responds.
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
