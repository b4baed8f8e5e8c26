import Base
import RangeAPI

/// Inserts messages into queues. This is the range's hot path, so the command is read in place.
///
/// The first pass validates the whole command, looks up the receivers and finds the lowest bucket
/// among each message's receivers. A shared body is stored in that bucket, so no entry in a lower
/// bucket refers to it. The second pass stores the entries and pushes them to owners that are
/// caught up, directly from the command's bytes.
extension InboxMachine {
    /// The state of one message of the command while its entries are being stored.
    private struct Insertion {
        var head: InsertMessageHead
        var bucket: UInt16
        var bodyID: BodyID
        /// The message has more than one receiver, so its body is stored once and shared.
        var isShared: Bool
        /// The shared body, once it is stored.
        var body: Int32 = -1
        var expiresAt: UInt64
        var isLeader: Bool

        func startsParking(in version: ClusterVersion) -> Bool {
            guard head.terms != nil else { return false }
            if version.parksExpiringMessages { return true }
            return expiresAt == 0
                && (isShared ? isCheapToCopy : head.record.count <= InboxLimits.smallRowBytesMax)
        }

        /// Whether each offline queue gets its own copy, which needs no memory at all.
        var isCheapToCopy: Bool {
            guard let terms = head.terms else { return false }
            let bytesMax =
                expiresAt == 0 ? InboxLimits.parkedCopyBytesMax : InboxLimits.expiringCopyBytesMax
            return head.record.count <= bytesMax
                && terms.backlogBytesMax >= InboxLimits.parkedCopyRoomMin
        }
    }

    func insert(_ fields: FieldReader, _ position: ApplyPosition, _ output: MachineOutput) {
        guard findReceivers(fields) else {
            return output.result.append(status: .malformed)
        }
        if found.mayLackTenantQueues { openTenantQueues(fields, position, output) }
        output.result.append(status: .ok)
        output.result.append(bigEndian: UInt32(found.sessions.count))
        var dropped: [InsertResult.Dropped] = []
        var fields = fields
        _ = fields.slice16()
        var receiver = 0
        var ordinal = 0
        let messageCount = Int(fields.u16())
        while ordinal < messageCount {
            let start = fields.offset
            var insertion = begin(&fields, ordinal, position)
            for _ in 0..<insertion.head.receiverCount {
                let one = InsertReceiver(&fields)
                var oldest = 0
                let outcome = store(
                    found.sessions[receiver], one, &insertion, droppedOldest: &oldest, position,
                    output)
                output.result.append(outcome.rawValue)
                if oldest > 0 {
                    dropped.append(.init(receiver: UInt32(receiver), count: UInt32(oldest)))
                }
                let repeats = Int(found.messages[ordinal].repeats)
                if repeats > 0, outcome == .stored,
                    let run = InsertRun(after: insertion.head, start: start, fields)
                {
                    let stored = storeRun(
                        run, count: repeats, &fields, found.sessions[receiver], one, insertion,
                        output)
                    receiver += stored
                    ordinal += stored
                }
                receiver += 1
            }
            ordinal += 1
            pushShared(insertion.head.record, output)
        }
        output.result.append(bigEndian: UInt32(dropped.count))
        for one in dropped {
            output.result.append(bigEndian: one.receiver)
            output.result.append(bigEndian: one.count)
        }
    }

    /// Queues all messages of a feed's insert, whatever the queue's limits. Returns false, and
    /// does nothing, unless the record is their only receiver.
    func enqueueAll(
        _ fields: FieldReader, for index: Int32, _ position: ApplyPosition, _ output: MachineOutput
    ) -> Bool {
        guard findReceivers(fields), found.sessions.allSatisfy({ $0 == index }) else {
            return false
        }
        var fields = fields
        _ = fields.slice16()
        let isSpared = position.version.sparesFedEntries && sessions[index].pointee.role.isClient
        let flags = isSpared ? SessionQueue.Entry.fed : 0
        for ordinal in 0..<Int(fields.u16()) {
            var insertion = begin(&fields, ordinal, position)
            for _ in 0..<insertion.head.receiverCount {
                enqueue(
                    index, queue(index), InsertReceiver(&fields), flags: flags, &insertion, output)
            }
            pushShared(insertion.head.record, output)
        }
        return true
    }

    /// Validates the command and fills the scratch tables. Returns false if the command is
    /// malformed.
    func findReceivers(_ fields: FieldReader) -> Bool {
        var fields = fields
        found.sessions.removeAll(keepingCapacity: true)
        found.messages.removeAll(keepingCapacity: true)
        let tenant = tenants.find(fields.slice16())
        found.tenant = tenant
        var messages = fields.u16()
        while fields.isValid, messages > 0 {
            let start = fields.offset
            let head = InsertMessageHead(&fields)
            var left = head.receiverCount
            if found.sessions.count + left > InboxLimits.receiversPerCommandMax { return false }
            var bucket = UInt16.max
            while fields.isValid, left > 0 {
                let receiver = InsertReceiver(&fields)
                var index: Int32 = -1
                if let tenant, fields.isValid { index = sessions.find(tenant, receiver.clientID) }
                if index >= 0 {
                    let session = sessions[index]
                    // A group is matched by name alone, because publishers do not know its
                    // incarnation.
                    if session.pointee.hasQueue,
                        session.pointee.incarnation == receiver.incarnation
                            || session.pointee.kind == .group && receiver.incarnation == 0
                    {
                        bucket = min(bucket, session.pointee.bucket)
                    } else {
                        index = -1
                    }
                }
                if index < 0, receiver.incarnation == 0 { found.mayLackTenantQueues = true }
                found.sessions.append(index)
                left -= 1
            }
            messages -= 1
            var repeats: UInt16 = 0
            if let run = InsertRun(after: head, start: start, fields) {
                while repeats < messages, run.skipNext(&fields) { repeats += 1 }
            }
            found.endMessage(bucket: bucket, repeats: repeats)
            messages -= repeats
        }
        return fields.isComplete && found.sessions.count <= InboxLimits.receiversPerCommandMax
    }

    private func begin(
        _ fields: inout FieldReader, _ ordinal: Int, _ position: ApplyPosition
    ) -> Insertion {
        let head = InsertMessageHead(&fields)
        let expiresAt =
            head.expirySeconds.map { time.advanced(bySeconds: UInt64($0)).milliseconds } ?? 0
        return Insertion(
            head: head, bucket: found.messages[ordinal].bucket,
            bodyID: BodyID(
                stamp: BodyID.stamp(time, position), ordinal: UInt16(ordinal)),
            isShared: head.receiverCount > 1, expiresAt: expiresAt, isLeader: position.isLeader)
    }

    private func store(
        _ index: Int32, _ receiver: InsertReceiver, _ insertion: inout Insertion,
        droppedOldest: inout Int, _ position: ApplyPosition, _ output: MachineOutput
    ) -> InsertOutcome {
        guard index >= 0 else {
            return outcomeWithoutSession(receiver, in: found.tenant, insertion.head.source)
        }
        guard sessions[index].pointee.wants(insertion.head) else { return .noSession }
        if let source = insertion.head.source, let known = earlierOutcome(index, source) {
            return known
        }
        if receiver.options.isWithheld { return storeDenied(index, receiver, &insertion, output) }
        if receiver.options.qos == 0, !receiver.options.queuesQoS0 {
            passOn(index, receiver, insertion, term: position.term, output)
            let isDropped =
                !sessions[index].pointee.hasConnectedSubscriber && version.reportsDroppedPublishes
            return isDropped ? .qos0Offline : .qos0NotQueued
        }
        if insertion.head.expirySeconds == 0 { return .expired }
        if !streams.isEmpty, let log = sessions[index].pointee.extras?.stream {
            if let source = insertion.head.source { mark(index, source, output) }
            append(insertion.head.record, to: log, of: index, term: position.term, output)
            return .stored
        }
        unpackQueue(index)
        let terms = insertion.head.terms
        let size = UInt32(insertion.head.record.count)
        if let terms { adoptLimits(terms, adding: size, index, output) }
        if let full = makeRoom(index, receiver.options, size, terms, &droppedOldest, output),
            let refusal = sessions[index].pointee.refusal(whenFull: full, insertion.head)
        {
            // The sender retries a rejected message and a group's lease. Other refusals are final.
            // An insert without terms is from a format 1 log, in which a repeat could be stored.
            if let source = insertion.head.source, terms != nil, refusal != .rejected,
                !receiver.options.sparesOthers
            {
                mark(index, source, isDropped: true, output)
            }
            recordIfRetained(dropped: insertion.head.record, index, output)
            disconnectAfterRefusal(index, refusal, receiver.options, terms, output)
            return isAbandoned(index) ? .droppedAbandoned : refusal
        }
        if let source = insertion.head.source {
            mark(index, source, output)
            if receiver.options.sparesOthers { recordTransfer(to: index, output) }
        }
        let queue = queue(index)
        if sessions[index].pointee.kind == .group,
            let declaration = sessions[index].pointee.declaration
        {
            enqueue(index, queue, receiver, under: declaration, &insertion, output)
        } else {
            enqueue(index, queue, receiver, &insertion, output)
        }
        if insertion.isLeader, queue.becomesNearlyFull(sessions[index].pointee.limits, terms) {
            reportDropped(index, .queueNearlyFull, Int(queue.messages), output)
        }
        if isCongested(index, queue, receiver.options, terms) { return .storedCongested }
        return droppedOldest > 0 ? .storedDroppingOldest : .stored
    }

    /// Queues a message that the leader has denied, if that displaces and delays nothing.
    @inline(never)
    private func storeDenied(
        _ index: Int32, _ receiver: InsertReceiver, _ insertion: inout Insertion,
        _ output: MachineOutput
    ) -> InsertOutcome {
        // Under other rules, a repetition would arrive behind newer messages.
        if let source = insertion.head.source { mark(index, source, output) }
        guard keepsDenied(index, receiver.options, insertion.head, output) else {
            return receiver.options.isFiltered ? .filtered : .denied
        }
        let queue = queue(index)
        enqueue(index, queue, receiver, flags: SessionQueue.Entry.denied, &insertion, output)
        if queue.congestionLevel > 0 { queue.congestionLevel += 1 }
        return .stored
    }

    /// Stores up to `count` messages that repeat one that was just stored, with the same effects as
    /// `store`. Stops where a limit or paging could matter, and returns the number stored.
    @inline(never)
    private func storeRun(
        _ run: InsertRun, count: Int, _ fields: inout FieldReader, _ index: Int32,
        _ receiver: InsertReceiver, _ insertion: Insertion, _ output: MachineOutput
    ) -> Int {
        let session = sessions[index]
        guard let terms = insertion.head.terms, !terms.hasStaleRoutes, insertion.head.source == nil,
            session.pointee.kind == .stored,
            let queue = session.pointee.queue, queue.paged == nil,
            var entry = queue.entries.last, !entry.isDenied
        else { return 0 }
        var room = ampleRoom(index, queue, terms)
        let most =
            mayPark(index) && (entry.expiresAt == 0 || version.parksExpiringMessages)
            ? min(InboxLimits.unparkedMessagesMax, residentMax(index)) : residentMax(index)
        room.messages = min(room.messages, count, most - queue.residentCount)
        guard room.messages > 0, room.bytes > 0 else { return 0 }
        entry.sequence += 1
        beginEntry(index, entry, receiver.subscriptionIDs)
        let (records, sequenceAt, recordAt) = (fields, key.count - 8, value.count)
        var stored = 0
        queue.appendRun(like: entry) { sequence in
            guard stored < room.messages else { return nil }
            var ahead = fields
            let record = run.nextRecord(&ahead)
            guard record.count <= room.bytes else { return nil }
            fields = ahead
            room.bytes -= record.count
            stored += 1
            key.patch(bigEndian: sequence, at: sequenceAt)
            value.truncate(to: recordAt)
            value.append(record)
            insert(output)
            return record.count
        }
        session.pointee.nextSequence += UInt64(stored)
        for _ in 0..<stored { output.result.append(InsertOutcome.stored.rawValue) }
        let sequences = entry.sequence..<session.pointee.nextSequence
        if insertion.isLeader { pushRun(sequences, run, records, receiver, to: index, output) }
        return stored
    }

    /// Gives the entry of a declared group its key and its expiry.
    @inline(never)
    private func enqueue(
        _ index: Int32, _ queue: SessionQueue, _ receiver: InsertReceiver,
        under declaration: GroupDeclaration,
        _ insertion: inout Insertion, _ output: MachineOutput
    ) {
        let own = insertion.expiresAt
        insertion.expiresAt = declaration.expiry(own, storedAt: time)
        // The group may have been declared while a message was on its way directly.
        let markBytes = 4 * DirectMark.wordCount
        let kept = receiver.subscriptionIDs.count == markBytes ? markBytes : 0
        let tag = declaration.tag(of: insertion.head.record).rawValue.bigEndian
        withUnsafeTemporaryAllocation(byteCount: kept + 4, alignment: 4) { identifiers in
            identifiers.copyBytes(from: receiver.subscriptionIDs.prefix(kept))
            identifiers.storeBytes(of: tag, toByteOffset: kept, as: UInt32.self)
            var keyed = receiver
            keyed.subscriptionIDs = UnsafeRawBufferPointer(identifiers)
            enqueue(index, queue, keyed, &insertion, output)
        }
        insertion.expiresAt = own
    }

    @inline(__always)
    private func enqueue(
        _ index: Int32, _ queue: SessionQueue, _ receiver: InsertReceiver, flags: UInt8 = 0,
        _ insertion: inout Insertion, _ output: MachineOutput
    ) {
        let session = sessions[index]
        let record = insertion.head.record
        let placement = placement(index, queue, mayPage: insertion.head.terms != nil)
        let isCopied =
            record.count <= InboxLimits.copiedMessageBytesMax
            || record.count * insertion.head.receiverCount <= InboxLimits.copiedFanOutBytesMax
        let mayPark = mayPark(index) && insertion.startsParking(in: version)
        // Parking alone must not make a queue take much more of its tenant's space.
        let prefersSharing =
            mayPark
            ? !insertion.isCheapToCopy && queue.messages < InboxLimits.residentEntriesOffline
            : placement == .resident
        let isShared = insertion.isShared && (prefersSharing || !isCopied)
        if isShared { retainBody(&insertion, for: index, output) }
        let entry = SessionQueue.Entry(
            sequence: session.pointee.nextSequence, expiresAt: insertion.expiresAt,
            body: isShared ? insertion.body : -1, byteCount: UInt32(record.count),
            flags: flags | receiver.options.stored
                | (receiver.subscriptionIDs.isEmpty ? 0 : SessionQueue.Entry.hasIDs),
            member: session.pointee.kind == .group
                ? MemberTag(subscriptionIDs: receiver.subscriptionIDs) : .none)
        session.pointee.nextSequence += 1
        beginEntry(index, entry, receiver.subscriptionIDs)
        if isShared { insert(output) } else { insert(endingWith: record, output) }
        append(entry, to: queue, of: index, placement, output)
        if mayPark, park(index) { putCounters(index, output) }
        guard insertion.isLeader else { return }
        if receiver.subscriptionIDs.count >= 4 * DirectMark.wordCount {
            claimIfMarked(entry.sequence, receiver.subscriptionIDs, in: index)
        }
        if placement == .resident {
            pushAtApply(index, entry, receiver.subscriptionIDs, record, output)
        } else {
            loadPagedEntries(index, output)
        }
    }

    /// Pushes a message at QoS 0 to an online receiver, when other receivers get it at a higher
    /// QoS. Outbox messages are deduplicated here as well, so delivery is at most once.
    private func passOn(
        _ index: Int32, _ receiver: InsertReceiver, _ insertion: Insertion, term: UInt64,
        _ output: MachineOutput
    ) {
        let session = sessions[index]
        if let source = insertion.head.source,
            session.pointee.isConnected || session.pointee.kind == .group
        {
            mark(index, source, output)
        }
        if insertion.isLeader {
            pushUnlogged(index, receiver, insertion.head.record, output)
        } else if term == owners.earlyPushes.ledTerm, let target = pushTarget(index),
            hasMailCapacity(for: target.address, output)
        {
            let block = output.sendBuffer.block(to: target.address)
            EarlyPushes.appendFrame(insertion.head.record, receiver, target, to: &block.bytes)
        }
    }

    private func retainBody(_ insertion: inout Insertion, for index: Int32, _ output: MachineOutput)
    {
        if insertion.body >= 0 {
            bodies[insertion.body].pointee.count += 1
            return
        }
        insertion.body = bodies.insert(
            BodyTable.Body(
                id: insertion.bodyID, bucket: insertion.bucket, count: 1,
                byteCount: UInt32(insertion.head.record.count)), chargedTo: line(index))
        key.removeAll()
        InboxKeys.appendBody(&key, bucket: insertion.bucket, id: insertion.bodyID)
        beginValue()
        insert(endingWith: insertion.head.record, output)
    }

    /// Fills the scratch key and value with the row of an entry, except for the record.
    /// ```
    ///  version u8 | flags u8 | expires at u64 | ids u8 | subscription id u32 ... | kind u8 | rest
    ///  kind 0: the record                   kind 1: bucket u16, stamp u64, ordinal u16, bytes u32
    /// ```
    private func beginEntry(
        _ index: Int32, _ entry: SessionQueue.Entry, _ ids: UnsafeRawBufferPointer
    ) {
        beginKey(index, .entry, entry.sequence)
        beginValue()
        value.append(entry.flags)
        value.append(bigEndian: entry.expiresAt)
        value.append(UInt8(ids.count / 4))
        value.append(ids)
        if entry.body < 0 {
            value.append(0)
        } else {
            let body = bodies[entry.body].pointee
            value.append(1)
            value.append(bigEndian: body.bucket)
            value.append(bigEndian: body.id.stamp)
            value.append(bigEndian: body.id.ordinal)
            value.append(bigEndian: body.byteCount)
        }
    }
}

/// What the first pass over an insert command has found.
struct FoundReceivers {
    fileprivate var tenant: UInt32?
    /// The record of each receiver, or -1.
    fileprivate(set) var sessions: [Int32] = []
    /// For each message, the lowest bucket of its receivers, and the number of messages after it
    /// that continue its `InsertRun`.
    fileprivate var messages: [(bucket: UInt16, repeats: UInt16)] = []
    /// Whether a receiver without an incarnation was not found since `openTenantQueues` last ran.
    var mayLackTenantQueues = false

    mutating func set(_ record: Int32, at receiver: Int) { sessions[receiver] = record }

    /// Adds a message whose receivers have been added, and the messages that repeat it.
    @inline(__always)
    fileprivate mutating func endMessage(bucket: UInt16, repeats: UInt16) {
        messages.append((bucket, repeats))
        for left in (0..<repeats).reversed() {
            sessions.append(sessions[sessions.count - 1])
            messages.append((bucket, left))
        }
    }
}
