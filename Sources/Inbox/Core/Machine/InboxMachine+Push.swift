import Base
import RangeAPI

/// Pushes entries to owners, either directly from the command during apply or by reading pages from
/// the store.
extension InboxMachine {
    /// Returns a session's connection if it has granted credit to this leader.
    @inline(__always)
    func pusher(of index: Int32) -> UnsafeMutablePointer<SessionConnection>? {
        guard sessions[index].pointee.isConnected else { return nil }
        let connection = connections[pointer: sessions[index].pointee.connection]
        return connection.pointee.push == .off ? nil : connection
    }

    func credit(_ credit: CreditMessage, _ output: MachineOutput) {
        let index = find(credit.session)
        guard index >= 0, sessions[index].pointee.kind == .stored else {
            return evictOrphanedOwner(credit, output)
        }
        let session = sessions[index]
        guard session.pointee.isConnected,
            session.pointee.ownerEpoch == credit.ownerEpoch.rawValue,
            connections[pointer: session.pointee.connection].pointee.grant(credit)
        else { return }
        owners.earlyPushes.send(to: credit.ownerEpoch.rawValue, output.sendBuffer)
        pump(index, output)
    }

    /// Pushes a new entry immediately if the owner already has every earlier entry.
    func pushAtApply(
        _ index: Int32, _ entry: SessionQueue.Entry, _ ids: UnsafeRawBufferPointer,
        _ record: UnsafeRawBufferPointer, _ output: MachineOutput
    ) {
        let session = sessions[index]
        if session.pointee.kind == .group {
            if !leaseAtApply(index, entry, ids, record, output) { dispatchGroup(index, output) }
            return
        }
        guard let pusher = pusher(of: index), pusher.pointee.push != .reading,
            pusher.pointee.hasCredit,
            entry.sequence < session.pointee.queue?.windowEnd ?? .max
                || entry.sequence < windowEndPastSetAside(index)
        else { return }
        // An earlier entry has not been pushed, for example after a split. Push the new entry
        // together with it.
        if pusher.pointee.nextSequence < entry.sequence { return pump(index, output) }
        guard pusher.pointee.nextSequence == entry.sequence,
            !mayHoldBack(qos: entry.qos, hasIDs: entry.hasIDs, pusher)
                || pushLimit(index, before: entry.sequence + 1) > entry.sequence
        else { return }
        let (flags, address) = (entry.flags & 7, pusher.pointee.address)
        guard entry.body >= 0 else {
            guard let rest = output.attachIfLarge(record, to: address) else {
                return pump(index, output)
            }
            pusher.pointee.nextSequence = entry.sequence + 1
            pusher.pointee.recordPush(bytes: record.count)
            return push(to: index, sequence: entry.sequence, flags: flags, ids, rest, output)
        }
        if record.count >= InboxLimits.sharedPushBytesMin,
            output.isBehind(address.node, for: record)
        {
            return pump(index, output)
        }
        pusher.pointee.nextSequence = entry.sequence + 1
        pusher.pointee.recordPush(bytes: Int(entry.byteCount))
        sharers.block(to: address).bytes.append(
            sharer: pusher.pointee.token, epoch: session.pointee.ownerEpoch,
            sequence: entry.sequence,
            flags: flags, ids)
    }

    /// Does the work of `pushAtApply` for the entries of a run, with one frame. `records` is
    /// positioned at the first of their messages.
    func pushRun(
        _ sequences: Range<UInt64>, _ run: InsertRun, _ records: FieldReader,
        _ receiver: InsertReceiver, to index: Int32, _ output: MachineOutput
    ) {
        var end = sequences.upperBound
        if end > sessions[index].pointee.queue?.windowEnd ?? .max {
            end = min(end, windowEndPastSetAside(index))
        }
        // If the owner is behind, the run's first message has already started a read.
        guard let pusher = pusher(of: index), pusher.pointee.push != .reading,
            pusher.pointee.hasCredit, pusher.pointee.nextSequence == sequences.lowerBound,
            sequences.lowerBound < end
        else { return }
        // The first message is in flight, and its PUBREC starts a read of the others.
        if mayHoldBack(
            qos: receiver.options.qos, hasIDs: !receiver.subscriptionIDs.isEmpty, pusher),
            pushLimit(index, before: end) < end
        {
            return
        }
        var records = records
        output.sendBuffer.send(.inboxPush, to: pusher.pointee.address) { writer in
            writer.append(
                pushTo: pusher.pointee.token, epoch: sessions[index].pointee.ownerEpoch, count: 0)
            let countAt = writer.count - 2
            while pusher.pointee.nextSequence < end, pusher.pointee.hasCredit {
                let record = run.nextRecord(&records)
                writer.append(
                    pushed: pusher.pointee.nextSequence, flags: receiver.options.stored,
                    receiver.subscriptionIDs, record)
                pusher.pointee.recordPush(bytes: record.count)
                pusher.pointee.nextSequence += 1
            }
            let count = pusher.pointee.nextSequence - sequences.lowerBound
            writer.patch(bigEndian: UInt16(count), at: countAt)
        }
    }

    /// Sends a shared body to the owners that `pushAtApply` has collected, once per worker. Must be
    /// called before anything else is pushed to these owners, so that their entries stay in order.
    func pushShared(_ record: UnsafeRawBufferPointer, _ output: MachineOutput) {
        guard sharers.mayHaveMail else { return }
        let large = output.share(record)
        let record = large == nil ? record : UnsafeRawBufferPointer(start: nil, count: 0)
        for block in sharers.blocks where !block.bytes.isEmpty {
            if let large { output.sendBuffer.attach(large, to: block.address, as: .push) }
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
        guard let pusher = pusher(of: index) else {
            guard let target = pushTarget(index) else {
                return reportDropped(index, .qos0Offline, 1, output)
            }
            if owners.earlyPushes.hold(record, receiver, for: target) { return }
            return reportDropped(index, .mailboxFull, 1, output)
        }
        guard hasMailCapacity(for: pusher.pointee.address, output) else {
            return reportDropped(index, .mailboxFull, 1, output)
        }
        guard record.count < InboxLimits.sharedPushBytesMin else {
            guard !output.isBehind(pusher.pointee.address.node, for: record, isStored: false) else {
                return reportDropped(index, .mailboxFull, 1, output)
            }
            pusher.pointee.recordPush(bytes: record.count)
            return sharers.block(to: pusher.pointee.address).bytes.append(
                sharer: pusher.pointee.token, epoch: session.pointee.ownerEpoch, sequence: 0,
                flags: receiver.options.stored, receiver.subscriptionIDs)
        }
        pusher.pointee.recordPush(bytes: record.count)
        push(
            to: index, sequence: 0, flags: receiver.options.stored, receiver.subscriptionIDs,
            record,
            output)
    }

    /// Whether more QoS 0 messages may be sent to a worker in this turn. The limit is needed
    /// because every receiver gets its own copy of a small message.
    func hasMailCapacity(for address: WorkerAddress, _ output: MachineOutput) -> Bool {
        output.sendBuffer.block(to: address).bytes.count < InboxLimits.unloggedMailMax
    }

    private func push(
        to index: Int32, sequence: UInt64, flags: UInt8, _ ids: UnsafeRawBufferPointer,
        _ record: UnsafeRawBufferPointer, _ output: MachineOutput
    ) {
        guard let pusher = pusher(of: index) else { return }
        output.sendBuffer.send(.inboxPush, to: pusher.pointee.address) { writer in
            writer.append(
                pushTo: pusher.pointee.token, epoch: sessions[index].pointee.ownerEpoch, count: 1)
            writer.append(pushed: sequence, flags: flags, ids, record)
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
                let index = found.sessions[next]
                if index >= 0, sessions[index].pointee.wants(head) {
                    pushUnlogged(index, receiver, head.record, output)
                }
                next += 1
            }
            pushShared(head.record, output)
        }
    }

    /// Reads the next page of entries that the owner does not have yet, within the owner's credit.
    func pump(_ index: Int32, _ output: MachineOutput) {
        readNextPage(index, output)
        loadPagedEntries(index, output)
    }

    private func readNextPage(_ index: Int32, _ output: MachineOutput) {
        let session = sessions[index]
        guard leaderTerm != nil, let pusher = pusher(of: index), pusher.pointee.push == .ready
        else { return }
        guard let queue = session.pointee.queue else {
            pusher.pointee.nextSequence = max(
                pusher.pointee.nextSequence, session.pointee.nextSequence)
            return
        }
        var page = EntryPage(entriesMax: queue.pacer.entriesMax(end: session.pointee.nextSequence))
        page.attachedBytesMin = output.sendBuffer.attachedBytesMin
        var qos2End: UInt64?
        var at = queue.firstIndex(atOrAfter: pusher.pointee.nextSequence)
        var isCaughtUp = true
        while at < queue.entries.count {
            let entry = queue.entries[at]
            if entry.isDenied, let run = setAsideRun(containing: entry.sequence, of: index) {
                at = queue.firstIndex(atOrAfter: run.sequences.upperBound)
                continue
            }
            if !entry.isRemoved {
                guard page.hasRoom, page.entries.count < pusher.pointee.messageCredit,
                    page.bytes < pusher.pointee.byteCredit,
                    entry.sequence < queue.windowEnd
                        || entry.sequence < windowEndPastSetAside(index)
                else {
                    isCaughtUp = false
                    break
                }
                if mayHoldBack(qos: entry.qos, hasIDs: entry.hasIDs, pusher) {
                    let last = entry.sequence + UInt64(page.entriesMax)
                    let end = qos2End ?? pushLimit(index, before: last)
                    qos2End = end
                    isCaughtUp = entry.sequence < end
                    guard isCaughtUp else { break }
                }
                add(entry, of: index, to: &page)
            }
            at += 1
        }
        if page.entries.isEmpty {
            guard isCaughtUp else { return }
            let end = queue.paged?.first ?? session.pointee.nextSequence
            pusher.pointee.nextSequence = max(pusher.pointee.nextSequence, end)
        } else if !hasRoomForRead, !page.keys.isEmpty {
            pusher.pointee.push = .waitingToRead
            waitToRead(index)
        } else if page.largeBytes == 0 || !waitsForNode(index, pusher) {
            let token = read(index, page, byteCount: page.bytes, .push(page.entries), output)
            pusher.pointee.beginRead(token)
            queue.pacer.recordPage(end: session.pointee.nextSequence)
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
            resumeRead(of: parts, output)
        }
        if nextPump * 2 > waitingPumps.count {
            waitingPumps.removeFirst(nextPump)
            nextPump = 0
        }
    }

    @inline(__always)
    func resumeRead(of parts: SessionParts, _ output: MachineOutput) {
        // The record may have been removed in the meantime.
        guard parts.session >= 0 else { return }
        if let pusher = pusher(of: parts.session), pusher.pointee.push == .waitingToRead {
            pusher.pointee.push = .ready
        }
        if let paged = parts.queue?.paged, paged.loading == .waitingToRead {
            paged.loading = .idle
        }
        resumeDelivery(parts.session, output)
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
            if entry.byteCount >= page.attachedBytesMin { page.largeBytes = Int(entry.byteCount) }
        }
        page.entries.append(read)
        page.bytes += Int(entry.byteCount)
    }

    func read(
        _ index: Int32, _ keys: [[UInt8]], byteCount: Int = 0, bytesMax: Int = .max,
        _ purpose: PendingRead.Purpose, _ output: MachineOutput
    ) -> UInt64 {
        guard let parts = sessions[index].pointee.parts else {
            invariantFailed("read requested for an inbox record that has no queue or outbox")
        }
        parts.session = index
        lastReadToken += 1
        reads[lastReadToken] = PendingRead(parts: parts, purpose: purpose, byteCount: byteCount)
        readBytes += byteCount
        output.read(lastReadToken, keys: keys, bytesMax: bytesMax)
        return lastReadToken
    }

    func completePush(
        _ index: Int32, _ token: UInt64, _ entries: [EntryRead],
        _ values: [[UInt8]?], _ large: LargeRecord?, _ output: MachineOutput
    ) {
        let session = sessions[index]
        guard let pusher = pusher(of: index), pusher.pointee.endRead(token) else { return }
        var done = session.pointee.queue == nil ? entries.count : 0
        if let queue = session.pointee.queue {
            let sentThrough = session.pointee.sentThrough
            if let large { output.sendBuffer.attach(large, to: pusher.pointee.address, as: .push) }
            output.sendBuffer.send(.inboxPush, to: pusher.pointee.address) { writer in
                writer.append(
                    pushTo: pusher.pointee.token, epoch: session.pointee.ownerEpoch, count: 0)
                let countAt = writer.count - 2
                var count: UInt16 = 0
                for one in entries {
                    if let at = queue.index(of: one.sequence) {
                        let entry = queue.entries[at]
                        let bytes = writer.append(
                            entry, one, values, owesPubrel: entry.isReleased,
                            isRedelivery: entry.qos > 0 && entry.sequence <= sentThrough)
                        // The row is not readable yet. Stop here; the next credit triggers a retry.
                        guard let bytes else { break }
                        let isAttached = bytes == 0 && !entry.isReleased
                        pusher.pointee.recordPush(bytes: isAttached ? large?.count ?? 0 : bytes)
                        count += 1
                    }
                    done += 1
                    pusher.pointee.nextSequence = max(pusher.pointee.nextSequence, one.sequence + 1)
                }
                writer.patch(bigEndian: count, at: countAt)
            }
        }
        if done == entries.count { pump(index, output) }
    }
}

/// Entries that are read together; bounded by `InboxLimits.pushPageEntries` and `pushPageBytes`.
struct EntryPage {
    var entriesMax = InboxLimits.pushPageEntries
    var entries: [EntryRead] = []
    var keys: [[UInt8]] = []
    var bytes = 0
    /// A message of this size ends the page, and `largeBytes` is then its size.
    var attachedBytesMin = Int.max
    var largeBytes = 0

    var hasRoom: Bool {
        entries.count < entriesMax && bytes < InboxLimits.pushPageBytes && largeBytes == 0
    }
}

extension ByteWriter {
    /// Appends the header of a `PushMessage`, which ends with the number of its entries.
    fileprivate mutating func append(pushTo token: UInt64, epoch: UInt64, count: UInt16) {
        append(InboxLimits.formatVersion)
        append(bigEndian: token)
        append(bigEndian: epoch)
        append(bigEndian: count)
    }

    /// Appends a `PushMessage` that only wakes a reader: its one entry has no sequence or record.
    mutating func append(wakeUpOf token: UInt64) {
        let nothing = UnsafeRawBufferPointer(start: nil, count: 0)
        append(pushTo: token, epoch: 0, count: 1)
        append(pushed: 0, flags: 0, nothing, nothing)
    }

    /// Appends one entry of a `PushMessage`.
    fileprivate mutating func append(
        pushed sequence: UInt64, flags: UInt8, _ ids: UnsafeRawBufferPointer,
        _ record: UnsafeRawBufferPointer
    ) {
        append(bigEndian: sequence)
        append(flags)
        append(UInt8(ids.count / 4))
        append(ids)
        append(bytes32: record)
    }

    /// Appends one owner of a shared message: see `PushMessage.decodeShared`.
    mutating func append(
        sharer token: UInt64, epoch: UInt64, sequence: UInt64, flags: UInt8,
        _ ids: UnsafeRawBufferPointer
    ) {
        append(bigEndian: token)
        append(bigEndian: epoch)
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
