import Base
import KV

/// The online owner of a session, with its push position and credit. This state exists only on the
/// leader and is not replicated.
final class Pusher {
    let address: WorkerAddress
    let token: UInt64
    let epoch: UInt64
    /// Every entry before this sequence number has been pushed or removed.
    var nextSequence: UInt64
    /// The credit granted since the last restart of pushing, and how much of it has been used.
    var messagesTotal: UInt64 = 0
    var bytesTotal: UInt64 = 0
    var messagesPushed: UInt64 = 0
    var bytesPushed: UInt64 = 0
    /// The token of the in-flight read, or 0 if there is none. No later entry is pushed until that
    /// read completes.
    var readToken: UInt64 = 0
    /// The next page is waiting for the range's read limits to allow another read; see
    /// `pumpWaiting`.
    var isWaitingToRead = false

    init(address: WorkerAddress, token: UInt64, epoch: UInt64, nextSequence: UInt64) {
        self.address = address
        self.token = token
        self.epoch = epoch
        self.nextSequence = nextSequence
    }

    var hasCredit: Bool { messagesPushed < messagesTotal && bytesPushed < bytesTotal }
}

/// Pushes entries to owners, either directly from the command during apply or by reading pages from
/// the store.
extension InboxMachine {
    func credit(_ credit: CreditMessage, _ address: WorkerAddress, _ output: MachineOutput) {
        let index = find(credit.session)
        guard index >= 0, sessions[index].pointee.kind == .stored else {
            return evictOrphanedOwner(credit, output)
        }
        let session = sessions[index]
        guard session.pointee.connection >= 0,
            session.pointee.ownerEpoch == credit.ownerEpoch.rawValue
        else { return }
        let pusher: Pusher
        if credit.restarts {
            let connection = connections[pointer: session.pointee.connection].pointee
            pusher = Pusher(
                address: address, token: connection.token, epoch: credit.ownerEpoch.rawValue,
                nextSequence: credit.cursor &+ 1)
            session.pointee.pusher = pusher
        } else if let known = session.pointee.pusher, known.epoch == credit.ownerEpoch.rawValue {
            pusher = known
        } else {
            return
        }
        pusher.messagesTotal = max(pusher.messagesTotal, credit.messagesTotal)
        pusher.bytesTotal = max(pusher.bytesTotal, credit.bytesTotal)
        owners.earlyPushes.send(to: credit.ownerEpoch.rawValue, output.sendBuffer)
        pump(index, output)
    }

    /// Whether an entry is within the window in which packet IDs are unique.
    private func fitsWindow(_ queue: SessionQueue?, _ sequence: UInt64) -> Bool {
        guard let oldest = queue?.oldestSequence else { return true }
        return sequence < oldest || sequence - oldest < InboxLimits.packetIDWindow
    }

    /// Pushes a new entry immediately if the owner already has every earlier entry.
    func pushAtApply(
        _ index: Int32, _ entry: SessionQueue.Entry, _ ids: UnsafeRawBufferPointer,
        _ record: UnsafeRawBufferPointer, _ output: MachineOutput
    ) {
        let session = sessions[index]
        if session.pointee.kind == .group {
            if !leaseAtApply(index, entry, record, output) { dispatchGroup(index, output) }
            return
        }
        guard let pusher = session.pointee.pusher, pusher.readToken == 0, pusher.hasCredit,
            fitsWindow(session.pointee.queue, entry.sequence)
        else { return }
        // An earlier entry has not been pushed, for example after a split. Push the new entry
        // together with it.
        if pusher.nextSequence < entry.sequence { return pump(index, output) }
        guard pusher.nextSequence == entry.sequence else { return }
        pusher.nextSequence = entry.sequence + 1
        if entry.body >= 0 {
            share(pusher, entry, ids)
        } else {
            push(pusher, sequence: entry.sequence, flags: entry.flags & 7, ids, record, output)
        }
    }

    /// Adds an owner to the recipients of a message that several queues share. `pushShared` sends
    /// the message.
    private func share(
        _ pusher: Pusher, _ entry: SessionQueue.Entry, _ ids: UnsafeRawBufferPointer
    ) {
        pusher.messagesPushed += 1
        pusher.bytesPushed += UInt64(entry.byteCount)
        sharers.block(to: pusher.address).bytes.append(
            sharer: pusher, sequence: entry.sequence, flags: entry.flags & 7, ids)
    }

    /// Sends a message to all owners that `share` has collected, with one copy per worker. Must be
    /// called before anything else is pushed to these owners, so that their entries stay in order.
    func pushShared(_ record: UnsafeRawBufferPointer, _ output: MachineOutput) {
        guard sharers.mayHaveMail else { return }
        for block in sharers.blocks where !block.bytes.isEmpty {
            output.sendBuffer.send(.inboxPushShared, to: block.address) { writer in
                writer.append(InboxLimits.formatVersion)
                writer.append(bytes32: record)
                writer.append(block.bytes.bytes)
            }
            block.empty()
        }
        sharers.settled()
    }

    /// Pushes a QoS 0 message that is not stored. The owner's own limits decide whether it is
    /// delivered. The message is not ordered with the queue, so it does not wait for the queue's
    /// backlog.
    func pushUnlogged(
        _ index: Int32, _ receiver: InsertReceiver, _ record: UnsafeRawBufferPointer,
        _ output: MachineOutput
    ) {
        let session = sessions[index]
        if session.pointee.kind == .group {
            return pushUnloggedToMember(index, receiver, record, output)
        }
        guard let pusher = session.pointee.pusher else {
            guard let target = pushTarget(index) else {
                return reportDropped(index, .qos0Offline, 1, output)
            }
            if owners.earlyPushes.hold(record, receiver, for: target) { return }
            return reportDropped(index, .mailboxFull, 1, output)
        }
        guard hasMailCapacity(for: pusher.address, output) else {
            return reportDropped(index, .mailboxFull, 1, output)
        }
        push(
            pusher, sequence: 0, flags: receiver.options.stored, receiver.subscriptionIDs, record,
            output)
    }

    /// Whether more QoS 0 messages may be sent to a worker in this turn. The limit is needed
    /// because every receiver gets its own copy.
    func hasMailCapacity(for address: WorkerAddress, _ output: MachineOutput) -> Bool {
        output.sendBuffer.block(to: address).bytes.count < InboxLimits.unloggedMailMax
    }

    private func push(
        _ pusher: Pusher, sequence: UInt64, flags: UInt8, _ ids: UnsafeRawBufferPointer,
        _ record: UnsafeRawBufferPointer, _ output: MachineOutput
    ) {
        pusher.messagesPushed += 1
        pusher.bytesPushed += UInt64(record.count)
        output.sendBuffer.send(.inboxPush, to: pusher.address) { writer in
            writer.append(InboxLimits.formatVersion)
            writer.append(bigEndian: pusher.token)
            writer.append(bigEndian: pusher.epoch)
            writer.append(bigEndian: UInt16(1))
            writer.append(bigEndian: sequence)
            writer.append(flags)
            writer.append(UInt8(ids.count / 4))
            writer.append(ids)
            writer.append(bytes32: record)
        }
    }

    /// Handles `MessageKind.inboxUnlogged`, whose body has the format of an insert command.
    func deliverUnlogged(_ fields: FieldReader, _ output: MachineOutput) {
        var fields = fields
        guard fields.u8() == InboxLimits.formatVersion,
            fields.u8() == InboxCommand.Kind.insert.rawValue, findReceivers(fields)
        else { return }
        _ = fields.slice16()
        var next = 0
        for _ in 0..<Int(fields.u16()) {
            let head = InsertMessageHead(&fields)
            for _ in 0..<head.receiverCount {
                let receiver = InsertReceiver(&fields)
                let index = foundSessions[next]
                if index >= 0, sessions[index].pointee.wants(head) {
                    pushUnlogged(index, receiver, head.record, output)
                }
                next += 1
            }
        }
    }

    /// Reads the next page of entries that the owner does not have yet, within the owner's credit.
    func pump(_ index: Int32, _ output: MachineOutput) {
        readNextPage(index, output)
        loadPagedEntries(index, output)
    }

    private func readNextPage(_ index: Int32, _ output: MachineOutput) {
        let session = sessions[index]
        guard leaderTerm != nil, let pusher = session.pointee.pusher, pusher.readToken == 0,
            !pusher.isWaitingToRead
        else { return }
        guard let queue = session.pointee.queue else {
            pusher.nextSequence = max(pusher.nextSequence, session.pointee.nextSequence)
            return
        }
        var page = EntryPage()
        var at = queue.firstIndex(atOrAfter: pusher.nextSequence)
        var isCaughtUp = true
        while at < queue.entries.count {
            let entry = queue.entries[at]
            if !entry.isRemoved {
                guard page.hasRoom,
                    pusher.messagesPushed + UInt64(page.entries.count) < pusher.messagesTotal,
                    pusher.bytesPushed + UInt64(page.bytes) < pusher.bytesTotal,
                    fitsWindow(queue, entry.sequence)
                else {
                    isCaughtUp = false
                    break
                }
                add(entry, of: index, to: &page)
            }
            at += 1
        }
        if page.entries.isEmpty {
            guard isCaughtUp else { return }
            let end = queue.paged?.first ?? session.pointee.nextSequence
            pusher.nextSequence = max(pusher.nextSequence, end)
        } else if !hasRoomForRead, !page.keys.isEmpty {
            pusher.isWaitingToRead = true
            waitToRead(index)
        } else {
            let purpose = PendingRead.Purpose.push(epoch: pusher.epoch, page.entries)
            pusher.readToken = read(index, page.keys, byteCount: page.bytes, purpose, output)
        }
    }

    /// Queues a record until fewer reads are in flight.
    func waitToRead(_ index: Int32) {
        guard let parts = sessions[index].pointee.parts else { return }
        parts.session = index
        waitingPumps.append(parts)
    }

    var hasRoomForRead: Bool {
        reads.count < RangeLimits.openReadsMax && readBytes < InboxLimits.openReadBytesMax
    }

    /// Resumes the records that are waiting to read, in FIFO order, while the read limits allow.
    func pumpWaiting(_ output: MachineOutput) {
        while nextPump < waitingPumps.count, hasRoomForRead {
            let parts = waitingPumps[nextPump]
            nextPump += 1
            // The record may have been removed in the meantime.
            guard parts.session >= 0 else { continue }
            parts.pusher?.isWaitingToRead = false
            if let paged = parts.queue?.paged, paged.loading == .waitingToRead {
                paged.loading = .idle
            }
            resumeDelivery(parts.session, output)
        }
        if nextPump * 2 > waitingPumps.count {
            waitingPumps.removeFirst(nextPump)
            nextPump = 0
        }
    }

    func isExpired(_ entry: SessionQueue.Entry) -> Bool {
        entry.expiresAt != 0 && entry.expiresAt <= time.milliseconds
    }

    /// Adds an entry to a page, with the keys that are needed to push it: its row, its shared body,
    /// both or neither.
    func add(_ entry: SessionQueue.Entry, of index: Int32, to page: inout EntryPage) {
        var read = EntryRead(sequence: entry.sequence, rowValue: -1, bodyValue: -1)
        if !entry.isReleased || sessions[index].pointee.kind == .group {
            if entry.body < 0 || entry.hasIDs {
                beginKey(index, .entry, entry.sequence)
                read.rowValue = page.keys.count
                page.keys.append(key.array)
            }
            if entry.body >= 0 {
                key.removeAll()
                let body = bodies[entry.body].pointee
                InboxKeys.appendBody(&key, bucket: body.bucket, id: body.id)
                read.bodyValue = page.keys.count
                page.keys.append(key.array)
            }
        }
        page.entries.append(read)
        page.bytes += Int(entry.byteCount)
    }

    func read(
        _ index: Int32, _ keys: [[UInt8]], byteCount: Int = 0, _ purpose: PendingRead.Purpose,
        _ output: MachineOutput
    ) -> UInt64 {
        guard let parts = sessions[index].pointee.parts else {
            invariantFailed("read requested for an inbox record that has no queue or outbox")
        }
        parts.session = index
        lastReadToken += 1
        reads[lastReadToken] = PendingRead(parts: parts, purpose: purpose, byteCount: byteCount)
        readBytes += byteCount
        output.read(lastReadToken, keys: keys)
        return lastReadToken
    }

    func completePush(
        _ index: Int32, _ token: UInt64, _ epoch: UInt64, _ entries: [EntryRead],
        _ values: [[UInt8]?], _ output: MachineOutput
    ) {
        let session = sessions[index]
        guard let pusher = session.pointee.pusher, pusher.epoch == epoch,
            pusher.readToken == token
        else { return }
        pusher.readToken = 0
        var done = session.pointee.queue == nil ? entries.count : 0
        if let queue = session.pointee.queue {
            let sentThrough = session.pointee.sentThrough
            output.sendBuffer.send(.inboxPush, to: pusher.address) { writer in
                writer.append(InboxLimits.formatVersion)
                writer.append(bigEndian: pusher.token)
                writer.append(bigEndian: pusher.epoch)
                let countAt = writer.count
                writer.append(bigEndian: UInt16(0))
                var count: UInt16 = 0
                for one in entries {
                    if let at = queue.index(of: one.sequence) {
                        let entry = queue.entries[at]
                        let bytes = writer.append(
                            entry, one, values, owesPubrel: entry.isReleased,
                            isRedelivery: entry.qos > 0 && entry.sequence <= sentThrough)
                        // The row is not readable yet. Stop here; the next credit triggers a retry.
                        guard let bytes else { break }
                        pusher.messagesPushed += 1
                        pusher.bytesPushed += UInt64(bytes)
                        count += 1
                    }
                    done += 1
                    pusher.nextSequence = max(pusher.nextSequence, one.sequence + 1)
                }
                writer.patch(bigEndian: count, at: countAt)
            }
        }
        if done == entries.count { pump(index, output) }
    }
}

/// Entries that are read together; bounded by `InboxLimits.pushPageEntries` and `pushPageBytes`.
struct EntryPage {
    var entries: [EntryRead] = []
    var keys: [[UInt8]] = []
    var bytes = 0

    var hasRoom: Bool {
        entries.count < InboxLimits.pushPageEntries && bytes < InboxLimits.pushPageBytes
    }
}

extension ByteWriter {
    /// Appends one owner of a shared message: see `PushMessage.decodeShared`.
    mutating func append(
        sharer pusher: Pusher, sequence: UInt64, flags: UInt8, _ ids: UnsafeRawBufferPointer
    ) {
        append(bigEndian: pusher.token)
        append(bigEndian: pusher.epoch)
        append(bigEndian: sequence)
        append(flags)
        append(UInt8(ids.count / 4))
        append(ids)
    }

    /// Appends a pushed entry from the values that were read for it, and returns the size of its
    /// record. Returns nil and appends nothing if the entry's row is missing.
    mutating func append(
        _ entry: SessionQueue.Entry, _ read: EntryRead, _ values: [[UInt8]?], owesPubrel: Bool,
        isRedelivery: Bool
    ) -> Int? {
        var row = StoredEntry()
        if owesPubrel {
            append(bigEndian: entry.sequence)
            append((entry.flags & 7) | (isRedelivery ? 8 : 0) | 16)
            append(UInt8(0))
            append(bigEndian: UInt32(0))
            return 0
        }
        if read.rowValue >= 0 {
            guard let value = values[read.rowValue], let stored = StoredEntry.decode(value)
            else { return nil }
            row = stored
        }
        if read.bodyValue >= 0 {
            guard let value = values[read.bodyValue], value.count > 0 else { return nil }
            row.record = value[1...]
        }
        append(bigEndian: entry.sequence)
        append((entry.flags & 7) | (isRedelivery ? 8 : 0))
        append(UInt8(row.idBytes.count / 4))
        append(row.idBytes)
        append(bigEndian: UInt32(row.record.count))
        row.record.withUnsafeBytes { append($0) }
        return row.record.count
    }
}

/// The value of an entry's row.
struct StoredEntry {
    var flags: UInt8 = 0
    var expiresAt: UInt64 = 0
    /// Big-endian subscription ids of four bytes each.
    var idBytes: [UInt8] = []
    var record: ArraySlice<UInt8> = []
    /// The shared body, if the record is not stored in this row.
    var body: (bucket: UInt16, id: BodyID, byteCount: UInt32)?

    static func decode(_ value: [UInt8]) -> StoredEntry? {
        value.withUnsafeBytes { raw in
            var fields = FieldReader(raw)
            guard fields.u8() == InboxLimits.formatVersion else { return nil }
            var entry = StoredEntry()
            entry.flags = fields.u8()
            entry.expiresAt = fields.u64()
            entry.idBytes = [UInt8](fields.slice(Int(fields.u8()) * 4))
            if fields.u8() == 0 {
                guard fields.isValid else { return nil }
                entry.record = value[fields.offset...]
            } else {
                let bucket = fields.u16()
                let id = BodyID(stamp: fields.u64(), ordinal: fields.u16())
                entry.body = (bucket, id, fields.u32())
            }
            return fields.isValid ? entry : nil
        }
    }
}
