import Base
import RangeAPI

/// Serves the queries about a stream's partition. The leader remembers no reader.
extension InboxMachine {
    func streamState(_ partition: SessionName, _ ticket: QueryTicket, _ output: MachineOutput) {
        output.respond(ticket) { writer in
            guard let (index, log) = findStream(partition) else {
                return writer.append(status: .noSession)
            }
            let segments = log.sealed + [log.open]
            let messages = segments.reduce(0) { $0 + $1.messages(from: log.first) }
            writer.append(status: .ok)
            writer.append(bigEndian: log.generation)
            writer.append(extras(index).intents.isEmpty ? 0 : 1)
            let oldest = messages == 0 ? 0 : segments[0].wallMin
            for field in [log.first, log.end(inTerm: leaderTerm ?? 0), messages, log.bytes, oldest]
            {
                writer.append(bigEndian: field)
            }
            writer.append(bigEndian: log.erasedEnd)
            writer.append(bigEndian: log.deletingAt ?? .max)
            writer.append(bigEndian: log.earliestWall)
        }
    }

    /// The other half is left to queues, so that readers of history cannot stall deliveries.
    private static var streamReadBytesMax: Int { InboxLimits.openReadBytesMax / 2 }

    func readStream(_ query: StreamRead, _ ticket: QueryTicket, _ output: MachineOutput) {
        guard let (index, log) = findStream(query.partition) else {
            return output.respond(ticket) { $0.append(status: .noSession) }
        }
        guard hasRoomForRead, readBytes < Self.streamReadBytesMax else {
            return output.respond(ticket) { $0.append(status: .crowded) }
        }
        let scan = StreamScan(query, ticket, in: log, end: log.end(inTerm: leaderTerm ?? 0))
        switch output.requestRoom(forResponse: scan.expectedMessageBytes) {
        case .available: advance(scan, of: index, output)
        case .later: break
        case .exhausted: output.respond(ticket) { $0.append(status: .crowded) }
        }
    }

    /// If rows were trimmed meanwhile, the reader repeats its query and then learns of the gap.
    func completeScan(
        _ scan: StreamScan, of index: Int32, _ values: [[UInt8]?], _ output: MachineOutput
    ) {
        let rows = values.compactMap { $0 }
        guard index >= 0, rows.count == values.count else {
            return output.respond(scan.ticket) { $0.append(status: .crowded) }
        }
        guard scan.isReadingSlots else {
            return output.respond(scan.ticket) { scan.writePage(rows, into: &$0) }
        }
        scan.receive(slots: rows)
        advance(scan, of: index, output)
    }

    /// What a read reserves for each row, because the size of a row is unknown until it is read.
    private static var expectedRowBytes: Int { 4 << 10 }

    private func advance(_ scan: StreamScan, of index: Int32, _ output: MachineOutput) {
        let keys: [[UInt8]]
        switch scan.nextStep() {
        case .readSlots(let segments, let slot):
            keys = segments.map {
                beginKey(index, .streamSlot, $0)
                return key.array + [slot]
            }
        case .readMessages(let offsets):
            beginKey(index, .streamMessage, 0)
            keys = offsets.map {
                key.patch(bigEndian: $0, at: key.count - 8)
                return key.array
            }
        }
        guard !keys.isEmpty else { return completeScan(scan, of: index, [], output) }
        _ = read(
            index, keys, byteCount: min(scan.query.bytesMax, keys.count * Self.expectedRowBytes),
            bytesMax: scan.isReadingSlots ? .max : scan.query.bytesMax, .stream(scan), output)
    }

    // MARK: Tails

    func tailStream(_ query: StreamTail, _ ticket: QueryTicket, _ output: MachineOutput) {
        guard let (_, log) = findStream(query.partition) else {
            return output.respond(ticket) { $0.append(status: .noSession) }
        }
        let isAtEnd = query.offset == log.end(inTerm: leaderTerm ?? 0)
        for waiter in isAtEnd ? log.tails.add((query, ticket)) : [(query, ticket)] {
            respond(to: waiter, log, output)
        }
    }

    func notifyTails(of log: StreamLog, _ output: MachineOutput) {
        for waiter in log.tails.takeAll() { respond(to: waiter, log, output) }
    }

    private func respond(to waiter: StreamTails.Waiter, _ log: StreamLog, _ output: MachineOutput) {
        let offset = waiter.query.offset
        let end = log.end(inTerm: leaderTerm ?? 0)
        let known = end == log.open.end ? log.tails.sealedTags.count + log.openTags.count : 0
        output.respond(waiter.ticket) { writer in
            writer.append(status: log.isDeleted ? .noSession : .ok)
            writer.append(bigEndian: end)
            guard offset <= end, end - offset <= known else { return writer.append(0) }
            let newer = log.openTags.suffix(Int(end - offset))
            let tags = Array(log.tails.sealedTags.suffix(Int(end - offset) - newer.count) + newer)
            writer.append(1)
            writer.append(list16: tags) { $0.append(bigEndian: $1) }
        }
    }
}
