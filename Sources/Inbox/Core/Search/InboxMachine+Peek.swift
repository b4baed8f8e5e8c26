import Base
import RangeAPI

/// A page of a queue whose rows are being read for a `peek`, `records` or `slice` query.
struct PendingPeek {
    var ticket: QueryTicket
    /// The bytes of each record to return, or nil for previews.
    var part: Range<Int>?
    var entries: [EntryRead] = []
    /// The flags of each entry, or nil if only its row has them.
    var flags: [UInt8?] = []
    var next: UInt64 = 0
    /// Ends the response at a row that could not be read, so that its reader cannot pass it.
    var endsAtMissingRow = false
    /// The wanted part of a record of this size is attached to the response.
    var attachedBytesMin = Int.max

    /// Responds with the messages that were read. One that has left the queue meanwhile is omitted.
    func complete(_ values: [[UInt8]?], _ large: LargeRecord?, _ output: MachineOutput) {
        var previews = PeekResponse(next: next)
        var whole = RecordsResponse(next: next)
        for (read, known) in zip(entries, flags) {
            let row = read.rowValue < 0 ? nil : values[read.rowValue].flatMap(StoredEntry.decode)
            if let row, let gap = PagedGaps.length(flags: row.flags, expiresAt: row.expiresAt) {
                if next != 0 { previews.next = max(next, read.sequence + gap) }
                whole.next = previews.next
                continue
            }
            let record = read.bodyValue < 0 ? row?.record : values[read.bodyValue]?.dropFirst()
            guard let record, let flags = known ?? row?.flags else {
                if endsAtMissingRow { break }
                continue
            }
            if let part {
                whole.entries.append(
                    (read.sequence, Array(record.dropFirst(part.lowerBound).prefix(part.count))))
                continue
            }
            let preview = record.withUnsafeBytes {
                MessagePreview(
                    record: RawSpan(_unsafeBytes: $0), qos: flags & 3, retain: flags & 4 != 0)
            }
            if let preview { previews.messages.append(preview) }
        }
        if let large, let part = part?.clamped(to: 0..<large.count), !part.isEmpty {
            output.attachment = (ticket, large.part(part))
        }
        output.respond(ticket) { writer in
            writer.append(status: .ok)
            if part != nil { whole.encode(into: &writer) } else { previews.encode(into: &writer) }
        }
    }
}

/// Reads the messages of a session's or a group's queue without changing the queue.
extension InboxMachine {
    func peek(
        _ name: SessionName, from first: UInt64, limit: Int, _ query: PendingPeek,
        _ output: MachineOutput
    ) {
        let ticket = query.ticket
        let index = find(name)
        guard index >= 0, sessions[index].pointee.hasQueue else {
            return output.respond(ticket) { $0.append(status: .noSession) }
        }
        var page = EntryPage(attachedBytesMin: query.attachedBytesMin)
        var peek = query
        unpackQueue(index)
        if let queue = sessions[index].pointee.queue {
            let limit = max(1, min(limit, InboxLimits.listPageMax))
            select(queue, of: index, from: first, limit: limit, &page, &peek)
        }
        read(page, of: index, for: peek, output)
    }

    /// Reads the rows of a page, and responds with its messages.
    func read(_ page: EntryPage, of index: Int32, for query: PendingPeek, _ output: MachineOutput) {
        var peek = query
        peek.entries = page.entries
        guard !page.keys.isEmpty else { return peek.complete([], nil, output) }
        switch hasRoomForRead ? output.requestRoom(forResponse: page.bytes) : .exhausted {
        case .available: _ = read(index, page, byteCount: page.bytes, .peek(peek), output)
        case .later: break
        case .exhausted: output.respond(peek.ticket) { $0.append(status: .crowded) }
        }
    }

    /// Selects the entries of one page. They come from one of the three parts of the queue: the
    /// resident entries, the paged ones, or the recent ones.
    private func select(
        _ queue: SessionQueue, of index: Int32, from first: UInt64, limit: Int,
        _ page: inout EntryPage, _ peek: inout PendingPeek
    ) {
        var entries = queue.entries[queue.firstIndex(atOrAfter: first)...]
        peek.next = queue.paged?.first ?? 0
        if entries.isEmpty, let paged = queue.paged {
            let start = max(first, paged.first)
            guard start >= paged.end else {
                return select(paged, of: index, from: start, limit: limit, &page, &peek)
            }
            entries = paged.recent.dropFirst(Int(clamping: start - paged.end))
            peek.next = 0
        }
        let isGroup = sessions[index].pointee.kind == .group
        for entry in entries {
            guard page.entries.count < limit, page.bytes < InboxLimits.listPageBytes else {
                return peek.next = entry.sequence
            }
            // A session no longer has the message of an entry that only awaits PUBCOMP.
            guard !entry.isRemoved, isGroup || !entry.isReleased else { continue }
            add(entry, of: index, to: &page)
            peek.flags.append(entry.flags)
        }
    }

    /// Selects paged entries. Their sizes are not in memory, so an index page bounds the rows.
    private func select(
        _ paged: PagedEntries, of index: Int32, from start: UInt64, limit: Int,
        _ page: inout EntryPage, _ peek: inout PendingPeek
    ) {
        let sequences = start..<min(paged.pageEnd(after: start), start + UInt64(limit))
        for entry in entries(sequences, of: paged) where page.bytes < InboxLimits.indexPageBytes {
            add(entry, of: index, to: &page)
            peek.flags.append(nil)
        }
        let end = start + UInt64(page.entries.count)
        page.bytes += InboxLimits.indexPageBytes
        peek.next = end < paged.end || !paged.recent.isEmpty ? end : 0
    }

    /// Stands in for paged entries, with just enough to find their rows and shared bodies.
    func entries(_ sequences: Range<UInt64>, of paged: PagedEntries) -> [SessionQueue.Entry] {
        let shared = paged.sharedBodies?.bodies(of: sequences)
        return sequences.map { sequence in
            let body = shared?[Int(sequence - sequences.lowerBound)] ?? -1
            // `hasIDs` makes a page include the entry's own row, which holds its flags.
            return SessionQueue.Entry(
                sequence: sequence, expiresAt: 0, body: body,
                byteCount: body < 0 ? 0 : bodies[body].pointee.byteCount,
                flags: SessionQueue.Entry.hasIDs)
        }
    }
}
