import Base
import RangeAPI
import MQTT

/// Defines the partitions of streams, appends to them and trims them. A partition is a persistent
/// session that has a `StreamLog` instead of a queue. Sources/FORMATS.md has the rows.
extension InboxMachine {
    func defineStream(
        _ command: DefineStreamCommand, _ position: ApplyPosition, _ output: MachineOutput
    ) {
        guard position.version.hasStreams, QueueRole(command.partition.clientID).hasLog else {
            return output.result.append(status: .malformed)
        }
        var index = find(command.partition)
        if index < 0 {
            index = create(command.partition, .residue)
            sessions.setIncarnation(index, newIncarnation(index, position))
            sessions[index].pointee.expirySeconds = .max
            setKind(index, .stored)
            let log = addStreamLog(index)
            log.seal(continuingAt: log.end(inTerm: position.term))
        }
        output.result.append(status: .ok)
        guard let log = extras(index).stream, command.generation > log.generation,
            command.isDeletion || extras(index).intents.isEmpty
        else { return }
        log.define(command, at: time.milliseconds)
        if command.isDeletion {
            removeAllSubscriptions(index, output)
            removeSources(index, output)
            setKind(index, .residue)
            seal(log, of: index, continuingAt: log.open.end, output)
            notifyTails(of: log, output)
        } else {
            setFilters(
                command.filters, of: index, removesOthers: command.generation % 2 == 1, output)
        }
        putMeta(index, output)
        putCounters(index, output)
        trim(log, of: index, output)
    }

    func purgeStream(_ command: PurgeStreamCommand, _ output: MachineOutput) {
        guard let (index, log) = findStream(command.partition) else {
            return output.result.append(status: .noSession)
        }
        log.purge(before: command.offset, wall: command.wall)
        if log.first == log.open.end || version.erasesStreamMessages && log.first > log.open.first {
            seal(log, of: index, continuingAt: log.open.end, output)
        }
        trim(log, of: index, output)
        // Trimming deletes only whole segments.
        if version.erasesStreamMessages, let oldest = log.sealed.first, oldest.first < log.first {
            deleteMessages(oldest.first..<log.first, of: index, output)
        }
        output.result.append(status: .ok)
    }

    func eraseStream(_ command: EraseStreamCommand, _ output: MachineOutput) {
        guard version.erasesStreamMessages else { return output.result.append(status: .malformed) }
        guard let (index, log) = findStream(command.partition) else {
            return output.result.append(status: .noSession)
        }
        // The open segment is loaded from its messages, so those must stay whole.
        if command.items.contains(where: { log.open.offsets.contains($0.offset) }) {
            seal(log, of: index, continuingAt: log.open.end, output)
        }
        var changed: Set<Int> = []
        var count: UInt64 = 0
        for item in command.items {
            guard let segment = log.erase(item.offset) else { continue }
            changed.insert(segment)
            count += 1
            beginKey(index, .streamMessage, item.offset)
            beginValue()
            value.append(bigEndian: log.sealed[segment].lastTime)
            item.topic.encodeRow(erasedAt: time, into: &value)
            put(output)
        }
        for segment in changed.sorted() {
            beginKey(index, .streamSegment, log.sealed[segment].first)
            beginValue()
            log.sealed[segment].encode(into: &value)
            put(output)
        }
        trim(log, of: index, output)
        output.result.append(status: .ok)
        output.result.append(bigEndian: count)
    }

    func forgetStreamGeneration(of index: Int32, _ output: MachineOutput) {
        guard let log = sessions[index].pointee.extras?.stream, !log.isDeleted else { return }
        log.forgetGeneration()
        trim(log, of: index, output)
    }

    func markStreamLoss(_ partition: SessionName, until wall: WallTime, _ output: MachineOutput) {
        guard version.marksStreamLoss else { return output.result.append(status: .malformed) }
        guard let (index, log) = findStream(partition) else {
            return output.result.append(status: .noSession)
        }
        log.markLoss(until: wall.milliseconds)
        trim(log, of: index, output)
        output.result.append(status: .ok)
    }

    func findStream(_ partition: SessionName) -> (index: Int32, log: StreamLog)? {
        let index = find(partition)
        guard index >= 0, let log = sessions[index].pointee.extras?.stream, !log.isDeleted else {
            return nil
        }
        return (index, log)
    }

    private func addStreamLog(_ index: Int32) -> StreamLog {
        let log = StreamLog(partition: sessions[index].pointee.bytes.clientID)
        extras(index).stream = log
        streams.add(log)
        return log
    }

    // MARK: Appending

    @inline(never)
    func append(
        _ record: UnsafeRawBufferPointer, to log: StreamLog, of index: Int32, term: UInt64,
        _ output: MachineOutput
    ) {
        let offset = log.end(inTerm: term)
        if log.isOpenFull(at: time.milliseconds) || offset != log.open.end {
            seal(log, of: index, continuingAt: offset, output)
            // Appending pays for the deletions that `applyDue` has not kept up with.
            if log.trimmedCount > 1 {
                _ = deleteTrimmed(UInt64(StreamLimits.segmentMessages), of: log, index, output)
            }
            trim(log, of: index, output)
        }
        guard log.add(record, at: time.milliseconds) else { return }
        beginKey(index, .streamMessage, offset)
        beginValue()
        value.append(bigEndian: time.milliseconds)
        insert(endingWith: record, output)
        if log.open.count == 1 { schedule(index) }
        if !log.tails.isEmpty { notifyTails(of: log, output) }
    }

    /// `trim` must follow.
    private func seal(
        _ log: StreamLog, of index: Int32, continuingAt offset: UInt64, _ output: MachineOutput
    ) {
        defer { log.seal(continuingAt: offset) }
        guard log.open.count > 0 else { return }
        beginKey(index, .streamSegment, log.open.first)
        beginValue()
        log.open.encode(into: &value)
        insert(output)
        for (number, slot) in log.slots.enumerated() {
            beginKey(index, .streamSlot, log.open.first)
            key.append(UInt8(number))
            beginValue()
            value.append(slot)
            insert(output)
        }
    }

    // MARK: Trimming

    private func trim(_ log: StreamLog, of index: Int32, _ output: MachineOutput) {
        log.trim(at: time.milliseconds, in: version)
        charge(log, of: index)
        beginKey(index, .streamHead)
        beginValue()
        log.encodeHead(into: &value)
        put(output)
        schedule(index)
    }

    /// Does one step of a partition's due work, and returns the number of deleted rows.
    func reviewStream(_ index: Int32, _ output: MachineOutput) -> Int {
        guard let log = sessions[index].pointee.extras?.stream, log.due <= time.milliseconds else {
            return 0
        }
        if log.isDeleted, log.trimmedCount == 0 {
            beginKey(index, .streamHead)
            delete(output)
            streams.remove(log)
            extras(index).stream = nil
            return 1
        }
        if log.isOpenFull(at: time.milliseconds) {
            seal(log, of: index, continuingAt: log.open.end, output)
        }
        defer { trim(log, of: index, output) }
        return deleteTrimmed(StreamLimits.deletedRowsPerStep, of: log, index, output)
    }

    private func deleteTrimmed(
        _ count: UInt64, of log: StreamLog, _ index: Int32, _ output: MachineOutput
    ) -> Int {
        guard let (offsets, finished) = log.takeTrimmed(atMost: count) else { return 0 }
        deleteMessages(offsets, of: index, output)
        guard let finished else { return offsets.count }
        beginKey(index, .streamSegment, finished.first)
        delete(output)
        for slot in 0..<StreamLimits.slots {
            beginKey(index, .streamSlot, finished.first)
            key.append(UInt8(slot))
            delete(output)
        }
        streams.recordDeleted(bytes: finished.bytes)
        return offsets.count + StreamLimits.slots
    }

    private func deleteMessages(_ offsets: Range<UInt64>, of index: Int32, _ output: MachineOutput)
    {
        beginKey(index, .streamMessage, 0)
        for offset in offsets {
            key.patch(bigEndian: offset, at: key.count - 8)
            delete(output)
        }
    }

    // MARK: Loading

    /// Returns the next key to load, if the rows before it are not needed.
    func loadStream(
        _ index: Int32, _ kind: InboxKeys.RowKind, _ suffix: inout FieldReader,
        _ row: inout FieldReader
    ) -> [UInt8]? {
        if kind == .streamHead { addStreamLog(index).loadHead(&row) }
        guard kind != .streamHead, let log = extras(index).stream else { return nil }
        let offset = suffix.u64()
        if kind == .streamSegment {
            log.load(StreamSegment(first: offset, &row))
            charge(log, of: index)
        } else if offset < log.open.first {
            beginKey(index, .streamMessage, log.open.first)
            return key.array
        } else {
            let time = row.u64()
            if offset != log.open.end || !log.add(row.slice(row.remaining), at: time) { row.fail() }
        }
        return nil
    }
}
