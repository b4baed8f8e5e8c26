import Base
import RangeAPI

/// Withdraws queued messages by their topic, for `clients purge`.
///
/// ```
///   any worker ──WithdrawalQuery──> leader: reads one page of entries
///              ──WithdrawCommand──> all replicas: remove those that were selected
/// ```
/// A paged entry becomes one of the `PagedGaps`, so no queue is loaded into memory.
extension InboxMachine {
    // MARK: Searching

    func searchWithdrawals(_ query: WithdrawalQuery, _ ticket: QueryTicket, _ output: MachineOutput)
    {
        var search = WithdrawalSearch(query)
        let (records, nextBucket) = queuesToSearch(query)
        search.next = nextBucket.map { WithdrawalPosition(bucket: $0) }
        var reader: Int32?
        for (index, clientID) in records {
            let isResumed = clientID == query.position.clientID
            var position = isResumed ? query.position : WithdrawalPosition(clientID: clientID)
            position.bucket = sessions[index].pointee.bucket
            reader = reader ?? index
            guard let rest = addQueue(index, from: position, to: &search) else { continue }
            position.sequence = rest
            search.next = position
            break
        }
        guard let reader, !search.keys.isEmpty else {
            return output.respond(ticket) { search.page([]).respond(into: &$0) }
        }
        guard hasRoomForRead else { return output.respond(ticket) { $0.append(status: .crowded) } }
        _ = read(
            reader, search.keys, byteCount: search.byteCount, .withdrawals(search, ticket), output)
    }

    /// The next queues in the order of `WithdrawalPosition`, and the bucket that follows them.
    private func queuesToSearch(_ query: WithdrawalQuery)
        -> (records: [(index: Int32, clientID: [UInt8])], nextBucket: UInt16?)
    {
        let start = query.position
        func hasMessages(_ index: Int32) -> Bool {
            sessions[index].pointee.kind == .stored && sessions[index].pointee.role.isClient
                && backlog(index).messages > 0
        }
        guard query.clientID.isEmpty else {
            let index = find(SessionName(tenant: query.tenant, clientID: query.clientID))
            return (index >= 0 && hasMessages(index) ? [(index, query.clientID)] : [], nil)
        }
        let (records, next) = slice(
            of: query.tenant, from: start.bucket, toEnd: false, where: hasMessages)
        func isOrdered(_ left: (UInt16, [UInt8]), _ right: (UInt16, [UInt8])) -> Bool {
            left.0 == right.0 ? left.1.lexicographicallyPrecedes(right.1) : left.0 < right.0
        }
        let keyed = records.map {
            (
                index: $0,
                key: (sessions[$0].pointee.bucket, [UInt8](sessions[$0].pointee.bytes.clientID))
            )
        }
        let wanted = keyed.filter { !isOrdered($0.key, (start.bucket, start.clientID)) }
            .sorted { isOrdered($0.key, $1.key) }
        return (wanted.map { ($0.index, $0.key.1) }, UInt16(exactly: next))
    }

    /// Returns the sequence at which the page has become full, or nil if it has the whole queue.
    private func addQueue(
        _ index: Int32, from position: WithdrawalPosition, to search: inout WithdrawalSearch
    ) -> UInt64? {
        guard search.hasRoom else { return position.sequence }
        let queue = queue(index)
        var part = WithdrawalSearch.Part()
        part.queue = .init(
            clientID: position.clientID, state: state(of: index), isCounted: position.isCounted)
        part.unsentFrom = pushedThrough(index) + 1
        // The leader may push more before the command applies, and a QoS 2 exchange that has begun
        // must end.
        part.unsentQoS2From = max(part.unsentFrom, sentThrough(index) + 1)
        part.setAside = unsentSetAside(index)
        search.begin(part)
        let resident = queue.entries[queue.firstIndex(atOrAfter: position.sequence)...]
        if let rest = add(resident, of: index, to: &search) { return rest }
        guard let paged = queue.paged else { return nil }
        var start = max(position.sequence, paged.first)
        while start < paged.end {
            guard search.hasRoom else { return start }
            let sequences = start..<paged.pageEnd(after: start)
            search.expect(bytes: min(queue.storedBytes, InboxLimits.indexPageBytes))
            if let rest = add(entries(sequences, of: paged), of: index, isPaged: true, to: &search)
            {
                return rest
            }
            start = sequences.upperBound
        }
        return add(paged.recent.drop { $0.sequence < position.sequence }, of: index, to: &search)
    }

    private func add(
        _ entries: some Sequence<SessionQueue.Entry>, of index: Int32, isPaged: Bool = false,
        to search: inout WithdrawalSearch
    ) -> UInt64? {
        for entry in entries where !entry.isRemoved && !entry.isReleased {
            guard search.hasRoom else { return entry.sequence }
            var page = EntryPage()
            add(entry, of: index, to: &page)
            search.add(entry, page, isPaged: isPaged)
        }
        return nil
    }

    private func state(of index: Int32) -> WithdrawCommand.QueueState {
        let session = sessions[index]
        let paged = session.pointee.queue?.paged
        return .init(
            incarnation: session.pointee.incarnation, ownerEpoch: session.pointee.ownerEpoch,
            sentThrough: session.pointee.sentThrough, firstPaged: paged?.first ?? 0,
            gapSequences: paged?.gaps.sequences ?? 0)
    }

    // MARK: Removing

    func withdraw(_ command: WithdrawCommand, _ output: MachineOutput) {
        var result = WithdrawResult()
        for var wanted in command.queues {
            let index = find(SessionName(tenant: command.tenant, clientID: wanted.clientID))
            if index >= 0 { unpackQueue(index) }
            guard index >= 0, let queue = sessions[index].pointee.queue,
                state(of: index) == wanted.state
            else {
                result.isStale = true
                continue
            }
            if version.boundsSentByWindow, sessions[index].pointee.isConnected {
                // Acknowledgements may have moved the window since the search.
                let (sent, setAside) = (sentThrough(index), unsentSetAside(index))
                wanted.entries.removeAll {
                    $0.flags & 3 == 2 && $0.sequence <= sent && !setAside.contains($0.sequence)
                }
            }
            wanted.entries = remove(wanted.entries, from: queue, of: index, output)
            guard !wanted.entries.isEmpty else { continue }
            result.counts.add(wanted.counts)
            reportDropped(index, .purged, wanted.entries.count, output)
            resumeDelivery(index, output)
            trim(index)
        }
        result.respond(into: &output.result)
    }

    /// Returns the entries that the queue still had.
    private func remove(
        _ entries: [WithdrawCommand.Entry], from queue: SessionQueue, of index: Int32,
        _ output: MachineOutput
    ) -> [WithdrawCommand.Entry] {
        let firstPaged = queue.paged?.first ?? .max
        var removed: [WithdrawCommand.Entry] = []
        for entry in entries where entry.sequence < firstPaged {
            guard let at = queue.index(of: entry.sequence), !queue.entries[at].isReleased else {
                continue
            }
            removeEntry(index, at, output)
            removed.append(entry)
        }
        let end = sessions[index].pointee.nextSequence
        let later = entries.filter { $0.sequence >= firstPaged && $0.sequence < end }
        guard let paged = queue.paged, !later.isEmpty else { return removed }
        // This writes the rows of new blocks, which the gaps may delete again.
        paged.pageOutRecent()
        putCounters(index, output)
        for body in queue.removePaged(later) { releaseBody(body, output) }
        for entry in later {
            beginKey(index, .entry, entry.sequence)
            beginValue()
            PagedGaps.encodeRow(length: 1, into: &value)
            put(output)
            deleteBlock(
                startingAt: entry.sequence - entry.sequence % PagedBlock.entryCount, of: index,
                output)
        }
        return removed + later
    }
}
