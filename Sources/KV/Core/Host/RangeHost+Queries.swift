import Base

/// The queries that a range with several members received in one turn, waiting for a read index.
///
/// ```
///   turn --readRequest n--> consensus, confirmed by a quorum --readPermit n, index-->
///   responses, as soon as the index is applied
/// ```
struct WaitingQueries {
    struct Item {
        var from: WorkerAddress
        var bytes: [UInt8]
    }

    /// The number of the read-index request.
    let number: UInt64
    let items: [Item]
    /// The lease requests that wait for the same confirmation; see `RangeHost+Leases`.
    let leases: [LeaseRequest]
    /// The index that must be applied before the queries are served. Nil until the permit arrives.
    var index: UInt64?
}

/// Machine input that bypasses the log: queries and messages.
extension RangeHost {
    /// Passes a query to the machine, or defers it until a quorum has confirmed this replica's
    /// leadership. A partitioned leader does not know that it has been replaced.
    func ask(_ item: HostItem, _ replica: RangeReplica) {
        let bytes = payload(of: item, replica)
        guard consensus != nil, replica.isLeading, !replica.members.isAlone,
            !usesReadLeases(replica)
        else {
            return ask(RawSpan(_unsafeBytes: bytes), from: item.from, replica)
        }
        replica.queries.new.append(.init(from: item.from, bytes: Array(bytes)))
    }

    /// `room` is set for a query that has waited for it.
    func ask(
        _ bytes: RawSpan, from sender: WorkerAddress, _ replica: RangeReplica,
        room: ResponseRoom? = nil
    ) {
        var reader = ByteReader(bytes)
        do throws(ByteShortage) {
            let query = try Query(bytes, reader: &reader)
            if !responses.slow.isEmpty, isRepeat(query, from: sender) { return }
            if usesReadLeases(replica) ? !holdsLease(replica) : !replica.isLeading {
                refuse(
                    query, usesReadLeases(replica) ? .busy : .notLeader, to: sender, replica)
            } else if query.boundaryVersion != replica.descriptor.boundaryVersion {
                refuse(query, .staleBoundary, to: sender, replica)
            } else if responses.tickets.isFull || !canServeQuery(query, from: sender, replica) {
                refuse(query, .busy, to: sender, replica)
            } else {
                metrics.queries += 1
                let ticket = responses.tickets.insert(query, from: sender)
                let body = bytes.extracting(reader.offset..<reader.end)
                if replica.balance.meter.count(1) { sampleQuery(body, to: replica) }
                output.responseRoom = room ?? responses.slow.room
                output.awaitsFence = awaitsFence(replica)
                replica.machine.query(body, ticket: ticket, output: output)
                if output.requestedBytes > 0 || !output.reads.isEmpty {
                    recordSlow(SlowQueries.ID(query: query, sender: sender), bytes, ticket)
                }
                processOutput(replica)
            }
        } catch {
            damagedFrames += 1
        }
    }

    /// Sends one read-index request for all queries of this turn.
    func requestRead(_ replica: RangeReplica) {
        guard !replica.queries.new.isEmpty || !replica.newLeases.isEmpty, let consensus else {
            return
        }
        replica.queries.lastRead += 1
        replica.queries.waiting.append(
            WaitingQueries(
                number: replica.queries.lastRead, items: replica.queries.new,
                leases: replica.newLeases))
        replica.queries.new = []
        replica.newLeases = []
        sendBuffer.send(.readRequest, to: consensus) { writer in
            ReadPermit(range: replica.descriptor.id, number: replica.queries.lastRead)
                .encode(into: &writer)
        }
    }

    func takePermit(_ item: HostItem, of replica: RangeReplica) {
        let bytes = RawSpan(_unsafeBytes: payload(of: item, replica))
        var reader = ByteReader(bytes)
        guard let permit = try? ReadPermit(bytes, reader: &reader) else {
            invariantFailed("a read permit of \(replica.descriptor.id) cannot be read")
        }
        for position in replica.queries.waiting.indices
        where replica.queries.waiting[position].number <= permit.number {
            replica.queries.waiting[position].index =
                replica.queries.waiting[position].index ?? permit.index
        }
        continueIfPermitted(replica)
    }

    /// Serves the queries whose read index has been applied. The index matters when a split is
    /// committed but not yet applied here: another leader may already have changed the upper half.
    func continueIfPermitted(_ replica: RangeReplica) {
        while let first = replica.queries.waiting.first, let index = first.index,
            index <= replica.logIndex
        {
            replica.queries.waiting.removeFirst()
            for request in first.leases { grant(request, replica) }
            for item in first.items {
                item.bytes.withRawSpan { ask($0, from: item.from, replica) }
            }
        }
    }

    /// Rejects all pending queries after a leadership change, even if this replica is leader again,
    /// so that the clients retry. This includes queries already passed to the machine. The machine
    /// forgets them, and any late response is dropped.
    func refuseWaiting(_ replica: RangeReplica) {
        // A `notLeader` response would make the client look for another leader.
        let status: QueryStatus = replica.isLeading ? .busy : .notLeader
        let waiting = replica.queries.waiting.flatMap(\.items) + replica.queries.new
        replica.queries.waiting = []
        replica.queries.new = []
        replica.newLeases = []
        for item in waiting {
            item.bytes.withRawSpan { bytes in
                var reader = ByteReader(bytes)
                guard let query = try? Query(bytes, reader: &reader) else { return }
                refuse(query, status, to: item.from, replica)
            }
        }
        for open in responses.tickets.removeAll(of: replica.descriptor.id) {
            recordResponse(to: open, bytes: 0)
            refuse(open.query, status, to: open.address, replica)
        }
    }

    func deliver(_ item: HostItem, _ replica: RangeReplica) {
        let bytes = RawSpan(_unsafeBytes: payload(of: item, replica))
        var reader = ByteReader(bytes)
        do throws(ByteShortage) {
            guard let kind = MessageKind(rawValue: try reader.readUInt8(bytes)) else {
                throw ByteShortage()
            }
            let whole = bytes.extracting(reader.offset..<reader.end)
            var inner = ByteReader(whole)
            let message = try MachineMessage(whole, reader: &inner)
            if message.serial.isStreamed {
                let knowsSessions = replica.ownerResync.map {
                    (isShared(replica) ? nodeRegistry.alive : [address.node])
                        .allSatisfy($0.isComplete)
                }
                guard replica.isLeading, knowsSessions ?? true,
                    message.isAccepted(by: replica, from: item.from)
                else { return passOn(kind, message, whole, by: item.from) }
                if message.isMarker(in: whole) {
                    return MachineMessage.respond(
                        to: item.from, whole, isAccepted: true, leader: address, sendBuffer)
                }
            }
            // An empty key addresses this range itself, whatever its current boundaries are.
            let isForRange =
                message.key.isEmpty
                || replica.descriptor.bounds.contains(whole.extracting(message.key.range))
            let wantsLeader = kind.isForLeader && !message.key.isEmpty
            // Check this even if the message is only forwarded: the next leader does not know which
            // messages this one received.
            if isForRange, kind.isOrderedOnce, !message.serial.isStreamed,
                replica.isOvertaken(message, by: item.from)
            {
                metrics.qos0Lost += 1
                return
            }
            guard isForRange, replica.isLeading || !wantsLeader else {
                passOn(kind, message, whole, by: item.from)
                return
            }
            let operations = 1 &+ whole.byteCount / RangeLimits.messageBytesPerCommand
            // An owner resync is not load: the balancer would move the new leader again, forever.
            if wantsLeader, replica.ownerResync == nil, replica.balance.meter.count(operations) {
                let key = whole.extracting(message.key.range)
                sampleMessage(to: replica, key: key, operations: operations)
            }
            replica.machine.receive(
                kind, whole.extracting(inner.offset..<inner.end), from: item.from, output: output)
            processOutput(replica)
        } catch {
            damagedFrames += 1
        }
    }
}
