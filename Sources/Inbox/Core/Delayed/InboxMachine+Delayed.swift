import Base
import RangeAPI

/// Keeps delayed messages. Each has a row like that of a will, and a small one for the index. When
/// it is due, an entry of its shard's outbox refers to the first, so nothing is copied.
extension InboxMachine {
    func delay(_ command: DelayCommand, _ position: ApplyPosition, _ output: MachineOutput) {
        var index = find(command.shard)
        if index < 0 {
            index = create(command.shard, .residue)
            sessions.setIncarnation(index, newIncarnation(index, position))
            putMeta(index, output)
        }
        if let source = command.source, earlierOutcome(index, source) != nil {
            return output.result.append(status: .ok)
        }
        guard extras(index).delayed?.count ?? 0 < DelayedShards.messagesMax else {
            return output.result.append(status: .quotaExceeded)
        }
        if let source = command.source { mark(index, source, output) }
        // Times are rounded down, and the message must not be early.
        let dueAt = max(command.dueAt, time.milliseconds + command.delayMilliseconds) + 1
        let id = DelayedID(dueAt: dueAt, number: max(sessions[index].pointee.nextNumber, 1))
        sessions[index].pointee.nextNumber = id.number + 1
        putCounters(index, output)
        beginKey(index, .will, id.number)
        beginValue()
        value.append(command.envelope)
        insert(output)
        beginKey(index, .delayed)
        id.encode(into: &key)
        beginValue()
        for field in [UInt32(command.envelope.count), command.topicHash] {
            value.append(bigEndian: field)
        }
        insert(output)
        addDelayed(
            .init(id: id, byteCount: UInt32(command.envelope.count), topicHash: command.topicHash),
            to: index)
        schedule(index)
        output.result.append(status: .ok)
    }

    func addDelayed(_ entry: DelayedIndex.Entry, to index: Int32) {
        if extras(index).delayed == nil { extras(index).delayed = DelayedIndex() }
        extras(index).delayed?.insert(entry)
        countDelayed(1, cost: entry.cost, of: index)
    }

    func countDelayed(_ messages: Int, cost: Int, of index: Int32) {
        delayedBytes += cost
        line(index).amounts.storedBytes += cost
        line(index).amounts.delayedBytes += cost
        line(index).amounts.memoryBytes += messages * DelayedIndex.entryMemoryBytes
    }

    /// Leaves the row with the message.
    private func removeDelayed(_ id: DelayedID, of index: Int32, _ output: MachineOutput) -> Bool {
        guard let entry = sessions[index].pointee.extras?.delayed?.remove(id) else { return false }
        if extras(index).delayed?.count == 0 { extras(index).delayed = nil }
        countDelayed(-1, cost: -entry.cost, of: index)
        beginKey(index, .delayed)
        id.encode(into: &key)
        delete(output)
        return true
    }

    /// The result is a `BatchResult`.
    func cancelDelayed(_ shard: SessionName, _ ids: [DelayedID], _ output: MachineOutput) {
        let index = find(shard)
        let statuses = ids.map { id -> InboxStatus in
            guard index >= 0, removeDelayed(id, of: index, output) else { return .noSession }
            beginKey(index, .will, id.number)
            delete(output)
            return .ok
        }
        if statuses.contains(.ok) { putMetaOrRemove(index, output) }
        output.result.append(status: .ok)
        BatchResult(statuses: statuses).encode(into: &output.result)
    }

    package var mayHoldDates: Bool { delayedBytes > 0 }

    package func setDateOffset(_ offset: Int64?) {
        guard offset != dateOffset else { return }
        dateOffset = offset
        guard mayHoldDates, offset != nil else { return }
        // A timer may be too early, but never too late.
        var shards: [Int32] = []
        sessions.forEach { if sessions[$0].pointee.extras?.delayed != nil { shards.append($0) } }
        for index in shards { schedule(index) }
    }

    func publishDelayed(_ index: Int32, _ position: ApplyPosition, _ output: MachineOutput) {
        while let (first, due) = sessions[index].pointee.extras?.nextDelayed(
            dateOffset: dateOffset),
            due <= time.milliseconds, removeDelayed(first.id, of: index, output)
        {
            appendOutbox(
                index, willNumber: first.id.number, byteCount: first.byteCount, record: nil,
                position, output)
        }
    }

    func listDelayed(_ query: DelayedQuery, _ ticket: QueryTicket, _ output: MachineOutput) {
        let index = find(query.shard)
        let delayed = (index < 0 ? nil : sessions[index].pointee.extras?.delayed) ?? DelayedIndex()
        let (entries, next) = delayed.page(query)
        let page = DelayedPage(total: delayed.count, items: entries.map { ($0.id, []) }, next: next)
        guard !entries.isEmpty else {
            return output.respond(ticket) { page.respond([], into: &$0) }
        }
        let keys = entries.map {
            beginKey(index, .will, $0.id.number)
            return key.array
        }
        _ = read(index, keys, .delayed(page, ticket), output)
    }
}
