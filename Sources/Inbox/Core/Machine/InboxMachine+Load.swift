import Base
import RangeAPI
import MQTT

/// Rebuilds the in-memory state from stored rows when a replica starts or installs a snapshot.
extension InboxMachine {
    package var nextKeyToLoad: [UInt8] { loading.skipsUntil }

    package func load(key: RawSpan, value: RawSpan) {
        guard KeyOrder.compare(loading.skipsUntil, key) <= 0 else { return }
        key.withUnsafeBytes { rawKey in
            value.withUnsafeBytes { rawValue in
                var (fields, row) = (FieldReader(rawKey), FieldReader(rawValue))
                let (bucket, area, format) = (fields.u16(), fields.u8(), row.u8())
                if area == Self.markerArea { splitBuckets.append(bucket) }
                if area == Self.fenceArea { return loadFence(&fields, &row) }
                if area == InboxKeys.bodyArea {
                    // The entries that refer to a shared body have all that the index needs.
                    loading.skipsUntil = InboxKeys.bucketStart(bucket) + [area + 1]
                }
                guard area == InboxKeys.sessionArea else { return }
                let name = loading.readName(&fields)
                if name != nil { packQueues() }
                guard let kind = InboxKeys.RowKind(rawValue: fields.u8()), fields.isValid,
                    format == InboxLimits.formatVersion
                else {
                    invariantFailed(
                        "unrecognized inbox row: key \(rawKey.count), value \(rawValue.count) bytes"
                    )
                }
                // The meta row comes first in key order. Rows of a record without one are ignored.
                if let name, kind == .meta { loading.record = create(name, .residue) }
                guard loading.record >= 0 else { return }
                load(loading.record, kind, &fields, &row)
                schedule(loading.record)
                invariant(row.isValid, "inbox row of kind \(kind) is truncated or malformed")
            }
        }
    }

    private func load(
        _ index: Int32, _ kind: InboxKeys.RowKind, _ suffix: inout FieldReader,
        _ row: inout FieldReader
    ) {
        switch kind {
        case .meta: loadMeta(index, &row)
        case .counters where suffix.remaining > 0:
            loading.add(PagedBlock(first: suffix.u64(), &row))
        case .counters: loadCounters(index, &row)
        case .subscription:
            let subscription = StoredSubscription(
                filter: [UInt8](suffix.slice(suffix.remaining)), options: row.u8(),
                subscriptionID: row.u32())
            sessions[index].pointee.bytes.putSubscription(subscription)
            sessions[index].pointee.subscriptionCount += 1
            subscriptionTotal += 1
            countSubscription(index, subscription.filter, 1)
        case .entry: loadEntry(index, suffix.u64(), &row)
        case .inFlight: loadInFlight(index, suffix.u64(), &row)
        case .outbox: loadOutbox(index, suffix.u64(), &row)
        case .intent:
            extras(index).intents.append(
                .init(
                    number: suffix.u64(), isAddition: row.flag(), incarnation: row.u64(),
                    subscription: StoredSubscription(&row),
                    carrier: IntentCarrier(&row), emittedAt: 0))
            addWork(index)
        case .inbound: loadInbound(index, packetID: suffix.u16(), &row)
        case .source:
            let (identity, origin) = (suffix.u64(), suffix.u64())
            let (highest, usedAt) = (row.u64(), row.u64())
            let entries = SequenceWindow(
                highest: highest, earlier: row.u64(), dropped: row.remaining > 0 ? row.u64() : 0)
            extras(index).sources.put(
                .init(identity: identity, origin: origin, entries: entries, usedAt: usedAt))
        case .streamHead, .streamSegment, .streamSlot, .streamMessage:
            if let next = loadStream(index, kind, &suffix, &row) { loading.skipsUntil = next }
        case .replay: extras(index).replays.append(StoredReplay(&row))
        case .unfinishedReplays: extras(index).unfinishedReplays = [UnfinishedReplay](&row)
        case .handOver: replaceHandOver(of: index, with: HandOver(&row))
        case .formerGroups: extras(index).formerGroups = row.list16 { $0.bytes16() }
        case .setAside: loadSetAside(.init(sequence: suffix.u64(), &row), of: index)
        case .mountPoint: mount(index).load(&row)
        case .declaration: extras(index).group.declared = DeclaredGroup(&row)
        case .delayed:
            let entry = DelayedIndex.Entry(
                id: DelayedID(&suffix),
                byteCount: row.u32(),
                topicHash: row.u32())
            addDelayed(entry, to: index)
        case .will where sessions[index].pointee.role.holdsDelayedMessages:
            beginKey(index, .member)
            loading.skipsUntil = key.array
        case .will: break  // Stays in the engine; the meta or an outbox row refers to it.
        case .member: extras(index).group.loadMember([UInt8](suffix.slice(suffix.remaining)))
        case .idempotency:
            let extras = extras(index)
            let mark = SessionExtras.IdempotencyMark(
                key: [UInt8](suffix.slice(suffix.remaining)), sequence: row.u64(),
                expiresAt: row.u64(), fingerprint: row.remaining > 0 ? row.u64() : 0,
                outcome: KeyedPublishState(stored: row.remaining > 0 ? row.u8() : 0))
            let at = extras.idempotency.firstIndex {
                ($0.expiresAt, $0.sequence) > (mark.expiresAt, mark.sequence)
            }
            extras.idempotency.insert(mark, at: at ?? extras.idempotency.count)
        }
    }

    private func loadInbound(_ index: Int32, packetID: UInt16, _ row: inout FieldReader) {
        var inbound = SessionExtras.Inbound(packetID: packetID, sequence: row.u64())
        if row.remaining > 0 { inbound.refusal = .init(rawValue: row.u8()) ?? .never }
        if row.remaining > 0 { inbound.fingerprint = .init(rawValue: row.u32()) }
        extras(index).inbound.append(inbound)
    }

    private func loadMeta(_ index: Int32, _ row: inout FieldReader) {
        let session = sessions[index]
        let first = row.u8()
        guard let kind = Session.Kind(stored: first) else { return row.fail() }
        let flags = row.u8()
        sessions.setIncarnation(index, row.u64())
        session.pointee.ownerEpoch = row.u64()
        setPrincipal(row.bytes16(), of: index)
        session.pointee.expirySeconds = row.u32()
        session.pointee.expiresAt = row.u64()
        session.pointee.wasClosedByStop = flags & 32 != 0
        session.pointee.hasDroppedRetained = flags & 128 != 0
        session.pointee.limits = QueueLimits(&row)
        epochMax = max(epochMax, session.pointee.ownerEpoch)
        setKind(index, kind)
        if flags & 64 != 0 { extras(index).group.hasConnectedMember = true }
        if flags & 1 != 0 {
            setAttached(
                index,
                SessionConnection(
                    address: row.address(), token: row.u64(), epoch: LivenessEpoch(row.u64()),
                    sendWindow: first & Session.Kind.hasSendWindow == 0 ? .max : row.u16()))
        }
        if flags & 16 != 0 { session.pointee.bytes.setLogin(row.bytes16()) }
        if flags & 2 != 0 {
            let will = WillState(
                number: row.u64(), delaySeconds: row.u32(), dueAt: row.u64(),
                byteCount: row.u32(), isPostponed: flags & 4 != 0, wasMissed: flags & 8 != 0,
                cause: .decode(&row))
            setWill(will, of: index)
        }
    }

    private func loadCounters(_ index: Int32, _ row: inout FieldReader) {
        let session = sessions[index]
        session.pointee.nextSequence = row.u64()
        session.pointee.sentThrough = row.u64()
        session.pointee.nextNumber = row.u64()
        let origin = row.u64()
        let next = row.u64()
        if origin != 0 || next > 1 {
            let extras = extras(index)
            extras.outboxOrigin = origin
            extras.outboxNext = next
        }
        guard row.remaining > 0 else { return }
        let (pagedFrom, recentFrom) = (row.u64(), row.u64())
        if pagedFrom != 0 { loading.pagedFrom = pagedFrom }
        if recentFrom != 0 { loading.recentFrom = recentFrom }
        let (first, end, dueAt) = (row.u64(), row.u64(), row.u64())
        if first < end { extras(index).discarded = .init(sequences: first..<end, dueAt: dueAt) }
        loading.isParked = row.remaining > 0 && row.flag()
        if row.remaining > 0 { loading.scanTime = ScanTime(milliseconds: row.u64()) }
        if row.remaining > 0 { loading.sweep = SweepPlan(&row) }
    }

    /// Returns the queue of a record, creating it if needed.
    func queue(_ index: Int32) -> SessionQueue {
        unpackQueue(index)
        if let queue = sessions[index].pointee.queue { return queue }
        let queue = SessionQueue(queueTotals, line(index))
        sessions[index].pointee.queue = queue
        return queue
    }

    private func loadEntry(_ index: Int32, _ sequence: UInt64, _ row: inout FieldReader) {
        defer {
            sessions[index].pointee.queue?.paged?.sweep = loading.sweep
            if loading.isParked, let paged = sessions[index].pointee.queue?.paged, !paged.isParked {
                paged.park(until: loading.scanTime)
                packLater(index)
            }
        }
        var end = sequence
        if let ended = sessions[index].pointee.extras?.discarded?.sequences, ended.contains(end) {
            end = ended.upperBound
        }
        while let block = loading.takeBlock(at: end) {
            queue(index).appendPaged(block)
            end = block.end
            sessions[index].pointee.recordLoaded(end - 1)
        }
        guard end == sequence else {
            beginKey(index, .entry, end)
            return loading.skipsUntil = key.array
        }
        var entry = SessionQueue.Entry(
            sequence: sequence, expiresAt: 0, body: -1, byteCount: 0, flags: row.u8())
        let expiresAt = row.u64()
        if let length = PagedGaps.length(flags: entry.flags, expiresAt: expiresAt) {
            queue(index).appendGap(at: sequence, length: length)
            return sessions[index].pointee.recordLoaded(sequence + length - 1)
        }
        // Apply the rule of `SessionQueue.keep`. The counters row is loaded before the entries, so
        // `sentThrough` is known.
        let isKept = entry.qos == 2 && sequence <= sessions[index].pointee.sentThrough
        entry.expiresAt = isKept ? 0 : expiresAt
        let ids = row.slice(Int(row.u8()) * 4)
        if sessions[index].pointee.kind == .group { entry.member = MemberTag(subscriptionIDs: ids) }
        if row.u8() == 0 {
            entry.byteCount = UInt32(row.remaining)
        } else {
            let bucket = row.u16()
            let id = BodyID(stamp: row.u64(), ordinal: row.u16())
            entry.byteCount = row.u32()
            entry.body = bodies.retainLoaded(
                id, bucket: effectiveBucket(bucket, of: index), byteCount: entry.byteCount,
                chargedTo: line(index))
        }
        if sequence >= loading.recentFrom {
            queue(index).appendRecent(entry)
        } else if sequence >= loading.pagedFrom {
            queue(index).appendPaged(entry)
            // The other replicas write no row for this block now.
            queue(index).paged?.takeNewBlocks()
        } else {
            queue(index).insertSorted(entry)
        }
        sessions[index].pointee.recordLoaded(sequence)
    }

    /// Loads an in-flight row. These rows follow the entries in key order. For a group, the row
    /// marks an entry as taken. For a session, it represents an entry with a pending PUBREL.
    private func loadInFlight(_ index: Int32, _ sequence: UInt64, _ row: inout FieldReader) {
        let flags = row.u8()
        let queue = queue(index)
        if let at = queue.index(of: sequence) {
            queue.take(at: at)
            extras(index).group.addTaken(
                .init(
                    sequence: sequence, member: [UInt8](row.slice(row.remaining)),
                    isTransfer: flags & GroupRecord.Taken.transferFlag != 0))
        } else {
            queue.insertSorted(
                .init(sequence: sequence, expiresAt: 0, body: -1, byteCount: 0, flags: flags))
        }
        sessions[index].pointee.recordLoaded(sequence)
    }

    private func loadOutbox(_ index: Int32, _ sequence: UInt64, _ row: inout FieldReader) {
        let extras = extras(index)
        var entry = SessionExtras.OutboxEntry(
            sequence: sequence, willNumber: row.u64(), byteCount: row.u32())
        if entry.willNumber > 0 { entry.cause = .decode(&row) }
        extras.outbox.append(entry)
        extras.outboxNext = max(extras.outboxNext, sequence + 1)
        addWork(index)
    }
}

extension Session {
    fileprivate mutating func recordLoaded(_ sequence: UInt64) {
        nextSequence = max(nextSequence, sequence + 1)
    }
}

/// What the earlier rows have told about the record whose rows are being loaded.
struct LoadPosition {
    /// The rows before this key are not needed.
    fileprivate var skipsUntil: [UInt8] = []
    /// The record's index, or -1 if it has no meta row.
    fileprivate var record: Int32 = -1
    /// Where the paged and the recent entries of its queue begin.
    fileprivate var pagedFrom = UInt64.max
    fileprivate var recentFrom = UInt64.max
    fileprivate var isParked = false
    fileprivate var scanTime = ScanTime.never
    fileprivate var sweep = SweepPlan()
    /// The prefix of the record's keys.
    private var prefix: [UInt8] = []
    /// The summaries of paged entries that have not been reached yet, in ascending order.
    private var blocks: ArraySlice<PagedBlock> = []

    /// Reads the name in a key. Returns it, and starts afresh, if it is that of another record.
    fileprivate mutating func readName(_ key: inout FieldReader) -> SessionName? {
        let start = UnsafeRawBufferPointer(rebasing: key.bytes.prefix(prefix.count))
        if !prefix.isEmpty, prefix.withUnsafeBytes({ equal($0, start) }) {
            key.offset = prefix.count
            return nil
        }
        let name = SessionName(tenant: key.keyString(), clientID: key.keyString())
        self = LoadPosition()
        prefix = Array(key.bytes[..<key.offset])
        return name
    }

    /// Ignores a block of a queue that has ended.
    fileprivate mutating func add(_ block: PagedBlock) {
        if block.first >= pagedFrom { blocks.append(block) }
    }

    fileprivate mutating func takeBlock(at sequence: UInt64) -> PagedBlock? {
        guard blocks.first?.first == sequence else { return nil }
        defer { if blocks.isEmpty { blocks = [] } }
        return blocks.removeFirst()
    }
}
