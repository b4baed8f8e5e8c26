import Base

/// Questions of one turn to a range of several members.
///
/// ```
///  turn --readRequest n--> consensus, which hears from a majority --readPermit n, index-->
///  answers, as soon as the index is applied
/// ```
struct WaitingQueries {
    struct Item {
        var from: WorkerAddress
        var bytes: [UInt8]
    }

    /// Of the request for a permit.
    let number: UInt64
    let items: [Item]
    /// Leases that are asked for; see `RangeHost+Leases`.
    let leases: [LeaseRequest]
    /// What must be applied before they are answered; nil while there is no permit.
    var index: UInt64?
}

/// What is put to a machine without the log: questions and messages.
extension RangeHost {
    /// Puts a question to the machine, or lets it wait until it is certain that nobody else leads:
    /// a replica that was cut off does not know it.
    func ask(_ item: HostItem, _ replica: RangeReplica) {
        let bytes = payload(of: item, replica)
        guard consensus != nil, replica.isLeading, !replica.members.isAlone,
            !sharesQueries(replica)
        else {
            return ask(RawSpan(_unsafeBytes: bytes), from: item.from, replica)
        }
        replica.newQueries.append(.init(from: item.from, bytes: Array(bytes)))
    }

    private func ask(_ bytes: RawSpan, from sender: WorkerAddress, _ replica: RangeReplica) {
        var reader = ByteReader(bytes)
        do throws(ByteShortage) {
            let query = try Query(bytes, reader: &reader)
            if sharesQueries(replica) ? !holdsLease(replica) : !replica.isLeading {
                refuse(
                    query, sharesQueries(replica) ? .busy : .notLeader, to: sender, replica)
            } else if query.boundaryVersion != replica.descriptor.boundaryVersion {
                refuse(query, .staleBoundary, to: sender, replica)
            } else if tickets.isFull || !mayAsk(query, from: sender, replica) {
                refuse(query, .busy, to: sender, replica)
            } else {
                metrics.queries += 1
                let ticket = tickets.insert(query, from: sender)
                replica.machine.query(
                    bytes.extracting(reader.offset..<reader.end), ticket: ticket, output: output)
                carryOut(replica)
            }
        } catch {
            damagedFrames += 1
        }
    }

    /// Asks once for all questions of a turn.
    func requestRead(_ replica: RangeReplica) {
        guard !replica.newQueries.isEmpty || !replica.newLeases.isEmpty, let consensus else {
            return
        }
        replica.lastRead += 1
        replica.waitingQueries.append(
            WaitingQueries(
                number: replica.lastRead, items: replica.newQueries, leases: replica.newLeases))
        replica.newQueries = []
        replica.newLeases = []
        sendBuffer.send(.readRequest, to: consensus) { writer in
            ReadPermit(range: replica.descriptor.id, number: replica.lastRead)
                .encode(into: &writer)
        }
    }

    func takePermit(_ item: HostItem, of replica: RangeReplica) {
        let bytes = RawSpan(_unsafeBytes: payload(of: item, replica))
        var reader = ByteReader(bytes)
        guard let permit = try? ReadPermit(bytes, reader: &reader) else {
            invariantFailed("a read permit of \(replica.descriptor.id) cannot be read")
        }
        for position in replica.waitingQueries.indices
        where replica.waitingQueries[position].number <= permit.number {
            replica.waitingQueries[position].index =
                replica.waitingQueries[position].index ?? permit.index
        }
        continueIfPermitted(replica)
    }

    /// Puts the questions to the machine whose time has come. The index matters where a cut is
    /// committed and not applied here yet: others may have led the upper half, and changed it.
    func continueIfPermitted(_ replica: RangeReplica) {
        while let first = replica.waitingQueries.first, let index = first.index,
            index <= replica.logIndex
        {
            replica.waitingQueries.removeFirst()
            for request in first.leases { grant(request, replica) }
            for item in first.items {
                item.bytes.withRawSpan { ask($0, from: item.from, replica) }
            }
        }
    }

    /// Another replica leads, or this one again: whoever waits asks anew, also if the machine has
    /// the question. It forgets what it was about to answer; an answer that still comes is dropped.
    func refuseWaiting(_ replica: RangeReplica) {
        // Whoever hears that this one does not lead would look for somebody else.
        let status: QueryStatus = replica.isLeading ? .busy : .notLeader
        let waiting = replica.waitingQueries.flatMap(\.items) + replica.newQueries
        replica.waitingQueries = []
        replica.newQueries = []
        replica.newLeases = []
        for item in waiting {
            item.bytes.withRawSpan { bytes in
                var reader = ByteReader(bytes)
                guard let query = try? Query(bytes, reader: &reader) else { return }
                refuse(query, status, to: item.from, replica)
            }
        }
        for open in tickets.removeAll(of: replica.descriptor.id) {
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
            // An empty key means this very range, whatever its boundaries are now.
            let isForRange =
                message.key.isEmpty
                || replica.descriptor.bounds.contains(whole.extracting(message.key.range))
            let wantsLeader = kind.isForLeader && !message.key.isEmpty
            // Also where it is only passed on: the next leader does not know what this one had.
            if isForRange, kind.isOrderedOnce, replica.isOvertaken(message, by: item.from) {
                metrics.overtaken += 1
                return
            }
            guard isForRange, replica.isLeading || !wantsLeader else {
                passOn(kind, message, whole, by: item.from)
                return
            }
            replica.machine.receive(
                kind, whole.extracting(inner.offset..<inner.end), from: item.from, output: output)
            carryOut(replica)
        } catch {
            damagedFrames += 1
        }
    }
}
