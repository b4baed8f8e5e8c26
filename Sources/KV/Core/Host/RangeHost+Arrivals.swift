import Base

/// The input of a host. Each frame is added to its range's queue or rejected immediately. Nothing
/// is applied here.
extension RangeHost {
    /// Accepts a frame. Nothing is applied yet, and the only immediate responses are rejections.
    package func receive(
        _ kind: MessageKind, _ body: RawSpan, from sender: WorkerAddress, now: Instant
    ) {
        self.now = now
        do throws(ByteShortage) {
            if kind == .proposal {
                try receiveProposal(body, from: sender)
            } else if kind == .largeProposal {
                try receiveLargeProposal(body, from: sender)
            } else if kind == .query {
                try receiveQuery(body, from: sender)
            } else if kind == .rangeMap || kind == .remoteRanges {
                map.insert(try RangeMapMessage.decode(body), sentBy: sender)
            } else if kind == .leaseRequest || kind == .cacheLeaseRequest {
                try receiveLeaseRequest(kind, body, from: sender)
            } else if kind == .ownerResyncDone {
                guard let replica = replicaByID[try OwnerResyncDone(body).range] else { return }
                // Queue it, so that it is processed after the announcements that it concludes.
                enqueue(.ownerResync, from: sender, replica) { $0.append(body) }
            } else if kind == .leaseGrant {
                try receiveGrant(body, from: sender)
            } else if kind == .nodeRegistry {
                try receiveNodeRegistry(body)
                wakeBalancer()
            } else if kind == .routeLease {
                let update = try LeaseUpdate(body)
                if update.range.store == .system { confirmNodeRegistry(at: update.askedAt) }
            } else if kind == .clusterView {
                let unfit = clusterView.unfit
                try liveness.receiveView(body)
                if clusterView.unfit != unfit {
                    wakeBalancer()
                    placement.reportSoon()
                }
            } else if kind == .nodeSilent {
                try receiveSilence(body)
            } else if kind == .recovery {
                try receiveRecovery(body)
            } else if kind == .verification {
                try receiveVerification(body, from: sender)
            } else if kind == .homeMove {
                try receiveHomeMove(body, from: sender)
            } else if kind == .replicaForgotten {
                try removeForgotten(body)
            } else if kind == .snapshotReady || kind == .replicaRemoved {
                try receiveReplacement(kind, body, from: sender)
            } else if let update = Self.update(kind) {
                try receiveUpdate(update, body, from: sender)
            } else if kind == .batchOffer {
                try receiveOffer(body, from: sender)
            } else if kind == .largePart {
                try receiveBatchPart(body, from: sender)
            } else {
                try receiveMessage(kind, body, from: sender)
            }
        } catch {
            damagedFrames += 1
        }
    }

    // Not inlined: the compiler (6.3.1) fails on it inside loops.
    @inline(never)
    func enqueue(
        _ kind: EntryKind, from sender: WorkerAddress, _ replica: RangeReplica,
        _ write: (inout ByteWriter) -> Void
    ) {
        replica.queue.append(kind, from: sender, write)
        activate(replica)
    }

    /// Maps a message from consensus to its item kind in the queue.
    private static func update(_ kind: MessageKind) -> EntryKind? {
        if kind == .entryCommitted { return .committed }
        if kind == .entryRefused { return .refused }
        if kind == .leadership { return .leadership }
        if kind == .checkpointRequest { return .checkpointRequest }
        return kind == .readPermit ? .permit : nil
    }

    private func receiveUpdate(
        _ kind: EntryKind, _ body: RawSpan, from sender: WorkerAddress
    ) throws(ByteShortage) {
        var reader = ByteReader(body)
        let range = try reader.readRangeID(body)
        let start = kind == .refused ? reader.offset : 0
        var head = ByteReader(body)
        if kind == .committed {
            let entry = try CommittedEntry(body, reader: &head)
            if entry.isByReference { try attach(entry, from: sender) }
        }
        guard let replica = replicaByID[range] else {
            let isHeld = holdForArrival(kind, of: range, from: sender) {
                $0.append(body.extracting(start..<reader.end))
            }
            if !isHeld { droppedMessages += 1 }
            return
        }
        enqueue(kind, from: sender, replica) { $0.append(body.extracting(start..<reader.end)) }
    }

    /// Gives the queue the bytes of an entry that has come by ticket.
    private func attach(_ entry: CommittedEntry, from sender: WorkerAddress) throws(ByteShortage) {
        guard sender.node == address.node else { throw ByteShortage() }
        let replica = replicaByID[entry.range]
        let arrival = replica == nil ? checkpointer.moves.arrival(of: entry.range) : nil
        if let ticket = entry.ticket {
            guard let bytes = sendBuffer.buffers?.take(ticket) else { throw ByteShortage() }
            replica?.queue.attach(bytes)
            arrival?.queue.attach(bytes)
        } else if case .deposited(let ticket)? = entry.large {
            guard let record = sendBuffer.large?.take(ticket) else { throw ByteShortage() }
            replica?.queue.attach(record)
            arrival?.queue.attach(record)
        }
    }

    @inline(__always)
    func isBusy(_ replica: RangeReplica) -> Bool {
        replica.queue.isFull || checkpointer.isBehindDisk || isOutOfDisk(replica)
    }

    /// The node needs `system` to start, and its operator to manage it.
    @inline(__always)
    func isOutOfDisk(_ replica: RangeReplica) -> Bool {
        checkpointer.isDiskExhausted && replica.descriptor.id.store != .system
    }

    @inline(never)
    private func receiveLargeProposal(_ body: RawSpan, from sender: WorkerAddress)
        throws(ByteShortage)
    {
        var reader = ByteReader(body)
        let ticket = try reader.readUInt32(body)
        guard sender.node == address.node, let batch = sendBuffer.buffers?.take(ticket) else {
            throw ByteShortage()
        }
        let bytes = batch.span.bytes.extracting(LargeBatch.headBytes..<batch.count)
        try receiveProposal(bytes, from: sender, largeBatch: batch)
    }

    private func receiveProposal(
        _ body: RawSpan, from sender: WorkerAddress, largeBatch: [UInt8]? = nil
    ) throws(ByteShortage) {
        var reader = ByteReader(body)
        let envelope = try CommandEnvelope(body, reader: &reader)
        guard envelope.isWhole(body, reader: reader), envelope.number > 0,
            body.withUnsafeBytes(CommandEnvelope.proposerVersion)
                <= sendBuffer.versions.supported.newest
        else { throw ByteShortage() }
        guard let replica = replicaByID[envelope.range] else {
            refuse(envelope, .notLeader, to: sender)
            return
        }
        switch isBusy(replica) ? .busy : fault?.arrival() ?? .taken {
        case .taken:
            guard let largeBatch else {
                return enqueue(.commands, from: sender, replica) { $0.append(body) }
            }
            replica.queue.append(largeBatch: largeBatch, from: sender)
            activate(replica)
        case .lost: break
        case .busy: refuse(envelope, .busy, to: sender)
        case .notLeader: refuse(envelope, .notLeader, to: sender)
        case .staleBoundary: refuse(envelope, .staleBoundary, to: sender)
        }
    }

    private func receiveQuery(_ body: RawSpan, from sender: WorkerAddress) throws(ByteShortage) {
        var reader = ByteReader(body)
        let query = try Query(body, reader: &reader)
        guard let replica = replicaByID[query.range] else {
            refuse(query, .notLeader, to: sender)
            return
        }
        switch replica.queue.isFull ? .busy : fault?.arrival() ?? .taken {
        case .taken: enqueue(.query, from: sender, replica) { $0.append(body) }
        case .lost: break
        case .busy: refuse(query, .busy, to: sender)
        case .notLeader: refuse(query, .notLeader, to: sender)
        case .staleBoundary: refuse(query, .staleBoundary, to: sender)
        }
    }

    private func receiveMessage(
        _ kind: MessageKind, _ body: RawSpan, from sender: WorkerAddress
    ) throws(ByteShortage) {
        var reader = ByteReader(body)
        let message = try MachineMessage(body, reader: &reader)
        let author = message.author ?? sender
        guard let replica = replicaByID[message.range],
            hasRoom(for: kind, replica) || message.isMarker(in: body)
        else {
            passOn(kind, message, body, by: author)
            return
        }
        enqueue(.message, from: author, replica) { writer in
            writer.append(kind.rawValue)
            writer.append(body)
        }
    }

    /// A full queue rejects only messages that may be lost. Credit and owner messages are small and
    /// would never be resent.
    private func hasRoom(for kind: MessageKind, _ replica: RangeReplica) -> Bool {
        !kind.isOrderedOnce || !replica.queue.isFull
    }

    /// Forwards a message to the range that now holds its key, or to that range's leader. A
    /// message of a `MessageStream` goes back to its author instead.
    func passOn(
        _ kind: MessageKind, _ message: MachineMessage, _ body: RawSpan, by author: WorkerAddress
    ) {
        if message.serial.isStreamed {
            return MachineMessage.respond(
                to: author, body, isAccepted: false, leader: leader(of: message.range), sendBuffer)
        }
        let key = body.array(message.key)
        guard message.hops < RangeLimits.messageHopsMax,
            let target = map.descriptor(message.range.store, at: key),
            let leader = leader(of: target.id)
        else {
            return countDropped(kind)
        }
        if let replica = replicaByID[target.id], replica.isLeading || !kind.isForLeader {
            guard hasRoom(for: kind, replica) else {
                return countDropped(kind)
            }
            enqueue(.message, from: author, replica) { writer in
                writer.append(kind.rawValue)
                Self.write(message, body, by: author, to: target, into: &writer)
            }
        } else if leader != address {
            sendBuffer.send(kind, to: leader) {
                Self.write(message, body, by: author, to: target, into: &$0)
            }
        } else {
            countDropped(kind)
        }
    }

    /// Other kinds of message are repeated by their senders, but a QoS 0 delivery is lost.
    private func countDropped(_ kind: MessageKind) {
        droppedMessages += 1
        if kind.isOrderedOnce { metrics.qos0Lost += 1 }
    }

    static func write(
        _ message: MachineMessage, _ body: RawSpan, by author: WorkerAddress,
        to transferee: RangeDescriptor,
        into writer: inout ByteWriter
    ) {
        MachineMessage.encodeHead(
            range: transferee.id, boundaryVersion: transferee.boundaryVersion,
            key: body.extracting(message.key.range), serial: message.serial,
            passedOn: (message.hops + 1, author), into: &writer)
        writer.append(body.extracting(message.key.end..<body.byteCount))
    }
}
