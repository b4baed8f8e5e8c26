import Base
import Raft

/// Replicates large entries within the node's `LargeMemory`.
///
/// ```
///   leader                                       follower
///   Raft appends the `EntryStub` -- append --->  holds it, and the appends after it
///   from memory, or from the log <- wanted ----  once the pool `replicas` has room
///                                --- parts --->  passes the appends to Raft
/// ```
/// A body that is on disk leaves memory when others need the room, and the home worker reads it
/// back if it is committed later. No memory therefore waits for another node's memory, and every
/// follower gets room for its next entry. The log on disk keeps the bodies that followers lack.
extension ConsensusMachine {
    /// A body that is on disk stays in memory this long for followers and for its commit, unless
    /// that is done earlier.
    private static var residentTicks: Int { 5 }

    // MARK: The leader

    /// Proposes a large entry, and returns what must go back to its home if that is rejected.
    @inline(never)
    func proposeLarge(_ stubBytes: [UInt8], ticket: UInt32, to group: RangeGroup?)
        throws(ByteShortage) -> [UInt8]?
    {
        guard let record = sendBuffer.large?.take(ticket), let stub = EntryStub(payload: stubBytes)
        else { throw ByteShortage() }
        if let group, case .appended(let id) = group.propose(stubBytes, tick: peers.ticks) {
            group.bodies.insert(EntryBodies.Body(id: id, stub: stub, record: record))
            large.addResident(group)
            return nil
        }
        let count = LargeBatch.headBytes + CommandEnvelope.headBytes
        var head = ByteWriter(capacity: count)
        record.withBytes { head.append(UnsafeRawBufferPointer(rebasing: $0.prefix(count))) }
        head.patch(bigEndian: UInt32(count - LogEntry.headSize - 4), at: LogEntry.headSize)
        return head.array
    }

    func serve(_ wanted: LargeWanted, to follower: WorkerAddress) {
        let id = EntryID(term: wanted.name.era, index: wanted.name.number)
        guard wanted.name.kind == .entry, wanted.count <= LargeWanted.windowBytesMax,
            let body = groups[wanted.name.range]?.bodies[id]
        else { return wanted.respond(with: nil, to: follower, isLocal: false, sendBuffer) }
        guard body.record == nil, var place = body.place else {
            return wanted.respond(with: body.record, to: follower, isLocal: false, sendBuffer)
        }
        guard wanted.count > 0, wanted.offset + wanted.count <= place.count,
            large.beginRead(wanted, for: follower.node)
        else { return }
        CoverageMark.largeEntryServedFromLog.reach()
        (place.offset, place.count) = (place.offset + wanted.offset, wanted.count)
        logPort.read(place, for: follower.node)
    }

    /// Takes the result of `LogPort.read`. The follower verifies the bytes.
    package func completeLogRead(_ bytes: [UInt8]?, for node: NodeID) {
        let follower = WorkerAddress(node: node, worker: .consensus)
        for (wanted, bytes) in large.endRead(for: node, bytes: bytes) {
            if node == address.node {
                restoreBody(wanted.name, from: bytes)
            } else if let bytes {
                bytes.withUnsafeBytes {
                    wanted.respond(withBytes: $0, at: wanted.offset, to: follower, sendBuffer)
                }
            } else {
                wanted.respond(with: nil, to: follower, isLocal: false, sendBuffer)
            }
        }
    }

    // MARK: The follower

    /// Takes an append that may have a stub, or that follows one.
    @inline(never)
    func hold(_ append: RaftMessage, _ group: RangeGroup, from leader: WorkerAddress) {
        guard let first = group.held.first, first.term >= append.term else {
            stopFetching(group)
            group.held.append(append)
            return releaseAppends(of: group, from: leader)
        }
        guard first.term == append.term else { return }
        group.held.append(append)
        if append.entries.contains(where: \.mayBeStub) { fetchBodies(of: group, from: leader) }
    }

    /// Passes the held entries to Raft, up to the next one whose body is missing.
    private func releaseAppends(of group: RangeGroup, from leader: WorkerAddress) {
        var inserted: EntryID?
        while !group.isClosed, var append = group.held.takeFirst() {
            guard let position = firstMissing(in: append, group, besides: inserted) else {
                step(append, group)
                continue
            }
            // The leader could have sent this beginning by itself.
            var rest = append
            append.entries.removeSubrange(position...)
            rest.entries.removeFirst(position)
            if let last = append.entries.last {
                (rest.index, rest.logTerm) = (last.index, last.term)
            }
            step(append, group)
            guard wouldAccept(rest, group) else { continue }
            group.held.prepend(rest)
            guard insertBody(of: rest.entries[0], group) else {
                return fetchBodies(of: group, from: leader)
            }
            inserted = rest.entries[0].id
        }
        stopFetching(group)
    }

    /// The position of the first stub that Raft would append without its body.
    private func firstMissing(in append: RaftMessage, _ group: RangeGroup, besides: EntryID?)
        -> Int?
    {
        guard append.index >= group.node.committedIndex,
            let new = append.entries.firstIndex(where: { !group.node.contains($0.id) })
        else { return nil }
        return append.entries[new...].firstIndex {
            $0.stub != nil && ($0.id != besides || group.bodies[$0.id]?.record == nil)
        }
    }

    private func wouldAccept(_ append: RaftMessage, _ group: RangeGroup) -> Bool {
        !group.isClosed && group.node.term == append.term
            && append.entries[0].index == append.index &+ 1
            && group.node.contains(EntryID(term: append.logTerm, index: append.index))
    }

    /// Returns false if the body has not arrived.
    private func insertBody(of entry: RaftEntry, _ group: RangeGroup) -> Bool {
        guard let stub = entry.stub,
            let record = group.held.fetched.removeValue(forKey: entry.index)
        else { return false }
        group.held.requested.remove(entry.index)
        // The body replaces that of an entry at its index, which Raft must not write later.
        settle(group)
        group.bodies.insert(EntryBodies.Body(id: entry.id, stub: stub, record: record))
        large.addResident(group)
        return true
    }

    private func fetchBodies(of group: RangeGroup, from leader: WorkerAddress) {
        let stubs = group.held.nextStubs
        guard let first = stubs.first else { return }
        // Later bodies must not hold the memory for which this one waits.
        if !group.held.requested.contains(first.index) { cancelRequests(of: group) }
        for entry in stubs where !group.held.requested.contains(entry.index) {
            let name = LargeName(.entry, range: group.range, era: entry.term, number: entry.index)
            let size = entry.stub?.entryBytes ?? 0
            guard large.intake.add(.init(name, from: leader, size: size, item: ()), now: lastTurn)
            else { break }
            group.held.requested.insert(entry.index)
        }
        if group.held.requested.isEmpty { stopFetching(group) }
    }

    private func cancelRequests(of group: RangeGroup) {
        guard !group.held.requested.isEmpty else { return }
        (group.held.requested, group.held.fetched) = ([], [:])
        large.intake.remove { $0.name.range == group.range }
    }

    private func stopFetching(_ group: RangeGroup) {
        cancelRequests(of: group)
        group.held = HeldAppends()
    }

    func receiveEntryPart(_ body: RawSpan, from leader: WorkerAddress) throws(ByteShortage) {
        guard
            let (offer, record) = try large.intake.receivePart(
                body, from: leader, sendBuffer, now: lastTurn),
            let group = groups[offer.name.range], group.held.requested.contains(offer.name.number)
        else { return }
        let id = EntryID(term: offer.name.era, index: offer.name.number)
        guard let record, group.held.first?.term == group.node.term,
            let entry = group.held.nextStubs.first(where: { $0.id == id })
        else { return stopFetching(group) }
        guard record.withBytes(EntryStub.init(entry:)) == entry.stub else {
            stopFetching(group)
            throw ByteShortage()
        }
        CoverageMark.largeEntryFetched.reach()
        group.held.fetched[id.index] = record
        if group.held.first?.entries.first?.id == id { releaseAppends(of: group, from: leader) }
    }

    // MARK: Memory and disk

    func recordWritten(_ batch: LogBatch) {
        for entry in batch.largeEntries {
            guard let group = groups[entry.range] else { continue }
            group.bodies.recordWritten(entry, token: batch.token, tick: peers.ticks)
        }
    }

    /// Returns whether all bodies are in memory, so that the group's tail can be written again.
    /// Otherwise it reads the next one.
    func loadBodies(of group: RangeGroup) -> Bool {
        guard let body = group.bodies.renew(tick: peers.ticks) else { return true }
        let name = LargeName(.entry, range: group.range, era: body.id.term, number: body.id.index)
        if let place = body.place,
            large.beginRead(LargeWanted(name, offset: 0, count: place.count), for: address.node)
        {
            logPort.read(place, for: address.node)
        }
        return false
    }

    /// The pool may have no room for a whole tail, so its other users wait until that is written.
    private func restoreBody(_ name: LargeName, from bytes: [UInt8]?) {
        guard let group = groups[name.range], let memory = sendBuffer.large,
            var body = group.bodies[EntryID(term: name.era, index: name.number)]
        else { return }
        guard let bytes, bytes.withUnsafeBytes(EntryStub.init(entry:)) == body.stub else {
            return group.bodies.release { _ in true }
        }
        body.record = memory.allocateAdmitted(bytes.count, in: .replicas)
        body.record?.mutableBytes.copyBytes(from: bytes)
        body.writtenAt = peers.ticks
        group.bodies.insert(body)
        large.addResident(group)
    }

    /// Says where the home worker finds a committed entry. Returns the bytes that it needs as well.
    @inline(never)
    func locate(_ entry: RaftEntry, of group: RangeGroup, in committed: inout CommittedEntry)
        -> [UInt8]
    {
        guard let body = group.bodies[entry.id] else { return entry.payload }
        if let ticket = body.record.flatMap({ sendBuffer.large?.deposit($0) }) {
            committed.large = .deposited(ticket)
        } else if let place = body.place {
            committed.large = .stored(place, checksum: body.stub.checksum)
        }
        return committed.large == nil ? body.record?.withBytes(Array.init) ?? [] : []
    }

    /// Releases the bodies that need not be in memory, and continues the transfers.
    @inline(never)
    func endLargeTurn() {
        let isShort = sendBuffer.large?.isShortForEntries == true
        for group in large.residents {
            if group.isClosed { group.bodies = EntryBodies() }
            let applied = group.node.appliedIndex
            let matched =
                group.node.role == .leader
                ? group.node.table.members.reduce(applied) { min($0, $1.match) } : applied
            group.bodies.release { body in
                let isOld = peers.ticks - body.writtenAt >= Self.residentTicks
                guard body.id.index <= applied else { return isShort && isOld }
                return body.id.index <= matched || isShort || isOld
            }
        }
        large.removeFormerResidents()
        guard large.intake.nextDeadline <= lastTurn else { return }
        large.intake.remove {
            groups[$0.name.range]?.held.requested.contains($0.name.number) != true
        }
        for offer in large.intake.advance(sendBuffer, now: lastTurn) {
            groups[offer.name.range]?.held = HeldAppends()
        }
    }

    /// Call it at each tick for a group that has bodies or held appends.
    @inline(never)
    func reviewLargeEntries(of group: RangeGroup) {
        if group.held.first?.term != group.node.term || pausedReplicas.contains(group.range) {
            stopFetching(group)
        }
        compactLog(of: group)
    }

    /// Drops the covered entries from the log on disk, except for bodies that a follower may need.
    func compactLog(of group: RangeGroup) {
        var end = LogPosition(index: group.covered.index, term: group.covered.term)
        if !group.bodies.isEmpty {
            var bodies = exchange(&group.bodies, with: EntryBodies())
            bodies.keep { $0.index > group.log.base.index && group.node.contains($0) }
            group.bodies = bodies
        }
        if let first = group.bodies.firstIndex, first <= end.index {
            guard let term = group.node.term(ofEntry: first - 1) else { return }
            end = LogPosition(index: first - 1, term: term)
        }
        guard end.index > group.compactedIndex else { return }
        group.compactedIndex = end.index
        batch(for: group.range).compact(group.range, through: end)
    }

    /// Gives up the covered bodies of a group that makes the log too long. A follower that lacks
    /// them gets a snapshot.
    func dropCoveredBodies(of group: RangeGroup) {
        guard let first = group.bodies.firstIndex, first <= group.covered.index else { return }
        let others = logByteCount - group.log.byteCount
        let end = min(group.covered.index, group.log.lastIndex, group.node.stableIndex)
        if end > group.log.base.index { try? group.log.compact(upTo: end) }
        logByteCount = others + group.log.byteCount
        compactLog(of: group)
    }
}
