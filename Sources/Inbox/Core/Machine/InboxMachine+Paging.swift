import Base
import RangeAPI

/// Keeps the memory of a long queue constant: only its oldest entries are in memory.
///
/// ```
///   insert ──> memory, or paged once `residentMax` entries are in memory
///   leader: few entries left ─read rows─> home worker ─pageIn─> memory on all replicas
///   session ends: paged rows are deleted in steps
/// ```
/// Acknowledgements, expiry and drop policies apply only to entries in memory.
extension InboxMachine {
    // MARK: Paging out

    /// Entries that a queue keeps in memory before it pages further ones.
    func residentMax(_ index: Int32) -> Int {
        let session = sessions[index]
        let limits = session.pointee.limits
        let messagesMax = limits.messagesMax == 0 ? .max : limits.messagesMax
        if limits.displacesMessages, messagesMax <= InboxLimits.unpagedDropOldestMax { return .max }
        let most =
            session.pointee.hasConnectedSubscriber
            ? InboxLimits.residentEntriesConnected : residentEntriesUnattached(index)
        return min(most, max(Int(messagesMax) / 4, 4))
    }

    /// An offline queue that is not parked loads entries until it has this many in memory.
    func residentMinOffline(_ index: Int32) -> Int {
        min(residentMax(index), residentEntriesUnattached(index)) / 2
    }

    @inline(__always)
    private func residentEntriesUnattached(_ index: Int32) -> Int {
        sessions[index].pointee.role.livesWithTenant
            ? InboxLimits.residentEntriesFetched : InboxLimits.residentEntriesOffline
    }

    /// Where a new entry goes.
    enum EntryPlacement {
        case resident
        case paged
        /// In memory, after the paged entries; see `PagedEntries.recent`.
        case recent
    }

    func placement(_ index: Int32, _ queue: SessionQueue, mayPage: Bool) -> EntryPlacement {
        guard let paged = queue.paged else {
            return mayPage && queue.residentCount >= residentMax(index) ? .paged : .resident
        }
        let isCatchingUp =
            sessions[index].pointee.hasConnectedSubscriber
            && paged.count + paged.recent.count < residentMax(index)
        return isCatchingUp ? .recent : .paged
    }

    /// Adds an entry, and updates the counters row if the start of the paged or recent entries
    /// changes.
    func append(
        _ entry: SessionQueue.Entry, to queue: SessionQueue, of index: Int32,
        _ placement: EntryPlacement, _ output: MachineOutput
    ) {
        switch placement {
        case .resident:
            queue.append(entry)
            if entry.expiresAt != 0 { schedule(index) }
        case .paged:
            let movesBoundary = queue.paged?.recent.isEmpty != true
            queue.appendPaged(entry)
            if movesBoundary || queue.paged?.newBlocks.isEmpty == false {
                putCounters(index, output)
            }
        case .recent:
            queue.appendRecent(entry)
            if queue.paged?.recent.count == 1 { putCounters(index, output) }
        }
        guard placement != .resident, let paged = queue.paged else { return }
        if entry.expiresAt != 0, maySweep(index),
            paged.sweep.expect(
                entry.expiresAt, amongMessages: queue.messages, now: time.milliseconds)
        {
            putCounters(index, output)
        }
        guard paged.isParked else { return }
        if placement == .recent || !version.parksExpiringMessages && !entry.isSmallAndLasting {
            unpark(index, output)
        } else {
            planScan(for: entry, paged, of: index, output)
        }
    }

    /// Pages out the newest entries of a session that has gone offline. The caller stores the
    /// counters.
    func pageOut(_ index: Int32) {
        guard !park(index) else { return }
        if let paged = sessions[index].pointee.queue?.paged, paged.isParked {
            // The leader has skipped a scan that was due while the client was connected.
            if paged.scanTime == .due { paged.park(until: .init(milliseconds: time.milliseconds)) }
            packLater(index)
        }
        let session = sessions[index]
        // Before version 7, another policy than `backpressure` means that a log of format 1 may be
        // replaying.
        guard let queue = session.pointee.queue,
            session.pointee.limits.policy == .backpressure
                || maySweep(index) && queue.messages > InboxLimits.unparkedMessagesMax
        else { return }
        queue.pageOut(keeping: residentMax(index), pagingTerms(index, queue))
    }

    func pagingTerms(_ index: Int32, _ queue: SessionQueue) -> SessionQueue.PagingTerms {
        let session = sessions[index]
        return SessionQueue.PagingTerms(
            sentThrough: session.pointee.sentThrough, end: session.pointee.nextSequence,
            sweptAt: maySweep(index) ? time.milliseconds : nil,
            isBelowHalf: queue.isBelowHalf(session.pointee.limits))
    }

    // MARK: Paging in

    /// On the leader, reads the next paged entries if the queue will need them soon.
    func loadPagedEntries(_ index: Int32, _ output: MachineOutput) {
        guard leaderTerm != nil, let queue = sessions[index].pointee.queue, let paged = queue.paged,
            paged.loading == .idle
        else { return }
        let wanted = entriesWanted(index, queue)
        guard wanted > 0 else { return requestScan(index, output) }
        guard hasRoomForRead else {
            paged.loading = .waitingToRead
            return waitToRead(index)
        }
        let (sequences, pages) = paged.nextRead(wanted: wanted)
        _ = readRows(sequences, pages: pages, paged, of: index, output)
    }

    /// Reads the oldest paged entries, and returns the read's token.
    func readRows(
        _ sequences: Range<UInt64>, pages: Int, _ paged: PagedEntries, of index: Int32,
        _ output: MachineOutput
    ) -> UInt64 {
        let keys = sequences.map { sequence in
            beginKey(index, .entry, sequence)
            return key.array
        }
        paged.loading = .inFlight
        // A page ends with the row that fills it, so pages of large rows exceed their size.
        let byteCount = pages * InboxLimits.indexPageBytes
        return read(
            index, keys, byteCount: byteCount, bytesMax: 2 * byteCount,
            .pagedEntries(first: sequences.lowerBound), output)
    }

    /// Returns how many more entries should be loaded into memory.
    private func entriesWanted(_ index: Int32, _ queue: SessionQueue) -> Int {
        let session = sessions[index]
        func unsent(from sequence: UInt64) -> Int {
            queue.entries.count - queue.firstIndex(atOrAfter: sequence)
        }
        let prefetched = min(InboxLimits.prefetchedEntries, residentMax(index))
        let spared = session.pointee.limits.displacesMessages ? sparedEntries(index, queue) : 0
        if let pusher = pusher(of: index) {
            let usable = Int(min(pusher.pointee.messageCredit, InboxLimits.packetIDWindow))
            return usable + prefetched + spared - unsent(from: pusher.pointee.nextSequence)
        }
        if let missed = session.pointee.extras?.group.declared?.missedSequence,
            let first = queue.paged?.first, missed >= first,
            Int(clamping: missed - first) < InboxLimits.residentEntriesConnected
                - queue.residentCount
        {
            return Int(missed - first) + 1
        }
        if let leases = session.pointee.leases, !leases.members.isEmpty {
            let credit = leases.members.count * InboxLimits.groupLeasesPerMember
            let usable = min(credit, residentMax(index))
            return usable + prefetched - unsent(from: leases.nextUnleased)
        }
        // While no subscriber is connected, entries are removed only by expiry and by the drop
        // policy. The reads of a sweep take turns with those of other queues.
        guard queue.paged?.isParked != true || session.pointee.limits.displacesMessages,
            !isSweeping(index),
            queue.residentCount - spared < residentMinOffline(index)
        else { return 0 }
        return max(excess(index, queue), 1)
    }

    /// The fed entries that a drop policy must pass. They must not keep it from loading others.
    private func sparedEntries(_ index: Int32, _ queue: SessionQueue) -> Int {
        queue.oldestDroppable(isQoS0: excess(index, queue) > 0 ? false : nil).spared.entries
    }

    /// Proposes the rows that were read as a `pageIn` command.
    func completePagedRead(
        _ index: Int32, first: UInt64, _ rows: [[UInt8]?], _ output: MachineOutput
    ) {
        guard let paged = sessions[index].pointee.queue?.paged else { return }
        guard paged.first == first else {
            paged.loading = .idle
            return loadPagedEntries(index, output)
        }
        var entries: [PageInCommand.Entry] = []
        let isOfGroup = sessions[index].pointee.kind == .group
        var position = 0
        while position < rows.count, let row = rows[position],
            let entry = PageInCommand.Entry(row: row, isOfGroup: isOfGroup)
        {
            entries.append(entry)
            position += Int(entry.gapLength ?? 1)
        }
        // As with a push, a row that cannot be read is retried with the next credit.
        guard !entries.isEmpty else { return paged.loading = .idle }
        let command = PageInCommand(
            session: name(index), incarnation: sessions[index].pointee.incarnation, first: first,
            entries: entries, gaps: paged.gaps)
        propose(.pageIn(command), for: index, output)
    }

    func pageIn(_ command: PageInCommand, _ output: MachineOutput) {
        let index = find(command.session)
        if index >= 0 { unpackQueue(index) }
        guard index >= 0, sessions[index].pointee.incarnation == command.incarnation,
            let queue = sessions[index].pointee.queue, let paged = queue.paged
        else { return output.result.append(status: .noSession) }
        output.result.append(status: .ok)
        if paged.first == command.first, paged.gaps == command.gaps {
            let wasSweeping = isSweeping(index)
            makeResident(command.entries, paged, in: queue, of: index, output)
            paged.unpark()
            let isScan = version.parksExpiringMessages && mayPark(index) || wasSweeping
            if isScan {
                removeExpiredEntries(index, output)
                reportExpired(output)
            }
            let goesOn = isSweeping(index)
            if !park(index, isAfterScan: isScan), wasSweeping, !goesOn { pageOut(index) }
            putCounters(index, output)
            if !goesOn { dropExcess(index, output) }
            schedule(index)
            if isScan { trim(index) }
        }
        paged.loading = .idle
        // A sweep holds what it has read in memory, so it finishes before further ones begin.
        if leaderTerm != nil, isSweeping(index) {
            expiryScans.addFirst(sessions[index].pointee.bucket)
        }
        resumeDelivery(index, output)
    }

    private func makeResident(
        _ rows: [PageInCommand.Entry], _ paged: PagedEntries, in queue: SessionQueue,
        of index: Int32, _ output: MachineOutput
    ) {
        let sentThrough = sessions[index].pointee.sentThrough
        for row in rows where paged.span > 0 {
            let sequence = paged.first
            if let length = row.gapLength {
                queue.pageIn(gapOfLength: length)
                beginKey(index, .entry, sequence)
                delete(output)
                continue
            }
            // A QoS 2 message that may have been sent does not expire; see `SessionQueue.keep`.
            let isKept = row.flags & 3 == 2 && sequence <= sentThrough
            queue.pageIn(
                SessionQueue.Entry(
                    sequence: sequence, expiresAt: isKept ? 0 : row.expiresAt, body: -1,
                    byteCount: row.byteCount, flags: row.flags, member: row.member))
            deleteBlock(startingAt: sequence, of: index, output)
        }
    }

    /// Deletes the row of a `PagedBlock`, if one may start at this entry.
    func deleteBlock(startingAt sequence: UInt64, of index: Int32, _ output: MachineOutput) {
        guard PagedBlock.starts(at: sequence) else { return }
        beginKey(index, .counters, sequence)
        delete(output)
    }

    /// Pushes or leases what the queue has in memory, and loads more.
    func resumeDelivery(_ index: Int32, _ output: MachineOutput) {
        if sessions[index].pointee.kind == .group {
            dispatchGroup(index, output)
        } else {
            pump(index, output)
        }
    }

    /// Asks the home worker to propose a command about a record.
    func propose(_ command: InboxCommand, for index: Int32, _ output: MachineOutput) {
        output.sendBuffer.send(.inboxCommand, to: options.home) { writer in
            writer.append(InboxLimits.formatVersion)
            writer.append(bigEndian: sessions[index].pointee.bucket)
            command.encode(into: &writer)
        }
    }

    /// Runs one step of restarting the reads that a split or a leader change has interrupted.
    func restartReads(from start: Int, _ output: MachineOutput) {
        var left = InboxLimits.scannedPerApply
        restartsReadsAt = sessions.firstOccupiedBucket(from: start)
        while left > 0, let bucket = restartsReadsAt {
            sessions.forEach(inBucket: bucket) { index in
                left -= 1
                if sessions[index].pointee.queue != nil { resumeDelivery(index, output) }
                requestScan(index, output)
                continueHandOver(index, output)
            }
            restartsReadsAt = sessions.firstOccupiedBucket(from: bucket + 1)
        }
    }

    // MARK: Ending

    /// Discards the paged and recent entries of a queue that is being removed. The caller stores
    /// the counters.
    func discard(_ paged: PagedEntries, of index: Int32, _ output: MachineOutput) {
        paged.pageOutRecent()
        while let body = paged.popSharedBody() { releaseBody(body, output) }
        discardRows(paged.first..<paged.end, of: index)
    }

    func discardRows(_ sequences: Range<UInt64>, of index: Int32) {
        let extras = extras(index)
        // The two spans can be merged, because every row between those of an earlier queue and
        // these has already been deleted.
        let first = min(extras.discarded?.sequences.lowerBound ?? .max, sequences.lowerBound)
        extras.discarded = .init(
            sequences: first..<sequences.upperBound, dueAt: max(time.milliseconds, 1))
        schedule(index)
    }

    /// Deletes the next rows of an ended queue if that is due. Returns how many it deleted.
    func deleteDiscardedRows(_ index: Int32, _ output: MachineOutput) -> Int {
        guard let extras = sessions[index].pointee.extras, let discarded = extras.discarded,
            discarded.dueAt <= time.milliseconds, extras.handOver == nil
        else { return 0 }
        let step = discarded.sequences.prefix(Int(InboxLimits.discardedRowsPerStep))
        for sequence in step {
            beginKey(index, .entry, sequence)
            delete(output)
            deleteBlock(startingAt: sequence, of: index, output)
        }
        let rest = step.upperBound..<discarded.sequences.upperBound
        extras.discarded = rest.isEmpty ? nil : .init(sequences: rest, dueAt: time.milliseconds + 1)
        putCounters(index, output)
        return step.count
    }
}
