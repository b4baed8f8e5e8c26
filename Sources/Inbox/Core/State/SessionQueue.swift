import Base
import RangeAPI

/// The total messages and bytes of all queues in one state machine.
package final class QueueTotals {
    package fileprivate(set) var messages: UInt64 = 0
    package fileprivate(set) var bytes: UInt64 = 0
    /// The sum of `SessionQueue.storedBytes`.
    fileprivate(set) var storedBytes = 0
    /// The queue that takes the most space. A larger one is noticed when it next changes.
    fileprivate(set) var largest: (queue: ObjectIdentifier?, bytes: Int) = (nil, 0)
    /// Kept here so that a queue needs no second reference to its machine.
    fileprivate let links = BodyLinks()
}

/// The in-memory index of one session's queue. It holds the state of each entry but never the
/// message bytes.
///
/// `entries` holds the oldest entries in sequence order. An entry that is removed from the middle
/// remains as a gap until all earlier entries are removed, or until gaps make up most of the array.
/// The rest of a long queue is in `paged`, and the message and byte counts include it.
final class SessionQueue {
    /// One queued message. 32 bytes.
    struct Entry {
        var sequence: UInt64
        /// The expiry in range time, in milliseconds, or 0 if the entry never expires.
        var expiresAt: UInt64
        /// The index in the table of shared bodies, or -1 if the body is stored in the entry's own
        /// row.
        var body: Int32
        /// Bytes of the record.
        var byteCount: UInt32
        /// Bits 0 and 1: QoS. Bit 2: retain (as in `DeliveryOptions.stored`). Bit 3: PUBREC
        /// received, or taken by a group member. Bit 4: the row holds subscription IDs. Bit 5:
        /// fed from a stream to a client, from `ClusterVersion.retention`. Bit 6: one of the
        /// `DeniedEntries`, from the same version. Bit 7: removed.
        var flags: UInt8
        /// In an ordered group, the member that the entry is for. Its row has it as a subscription
        /// ID.
        var member = MemberTag.none

        static let released: UInt8 = 8
        static let hasIDs: UInt8 = 16
        static let fed: UInt8 = 32
        static let denied: UInt8 = 64
        static let gone: UInt8 = 128

        var qos: UInt8 { flags & 3 }
        var isReleased: Bool { flags & Self.released != 0 }
        var hasIDs: Bool { flags & Self.hasIDs != 0 }
        var isFed: Bool { flags & Self.fed != 0 }
        var isDenied: Bool { flags & Self.denied != 0 }
        var isRemoved: Bool { flags & Self.gone != 0 }
        /// The bytes of the message in the entry's own row.
        var rowBytes: UInt32 { body < 0 ? byteCount : 0 }
        /// Before `ClusterVersion.retention`, any other entry keeps its queue from being parked.
        var isSmallAndLasting: Bool { expiresAt == 0 && byteCount <= InboxLimits.smallRowBytesMax }
    }

    private(set) var entries: [Entry] = []
    /// All entries before this index have been removed.
    private(set) var head = 0
    /// The total size of the `messages`, in bytes.
    private(set) var bytes: UInt64 = 0
    /// What they count towards the tenant's storage. `BodyTable` counts the shared bodies.
    private(set) var storedBytes = 0
    /// The memory that `line` has for this queue.
    private var indexBytes: UInt32 = 0
    /// The number of entries that hold a message, which excludes removed and released entries.
    private(set) var messages: UInt32 = 0
    /// How many of those messages have QoS 0.
    private(set) var qos0Messages: UInt32 = 0
    /// The number of entries with a pending PUBREL.
    private(set) var releasedCount: UInt32 = 0
    /// A lower bound on the earliest expiry in `entries`, or `UInt64.max` if no entry expires.
    var nextExpiry = UInt64.max
    /// The entries after `entries`. Nil unless at least one of them is only in the store.
    private(set) var paged: PagedEntries?
    /// The number of elements of `entries` that have not been removed.
    private(set) var residentCount = 0
    /// Messages that were queued when publishers were first slowed; 0 while they are not slowed.
    /// Only the leader reads it, and it is not stored.
    var congestionLevel: UInt32 = 0
    /// A part of `messages` and `bytes`.
    private(set) var denied = DeniedEntries()
    /// Whether the leader has reported the queue as nearly full. It is not part of the state.
    var wasNearlyFull = false
    /// Sizes the pages of the backlog. Only the leader uses it, and it is not stored.
    var pacer = PagePacer()
    /// The ledger line that charges the queue's bytes to the tenant's storage.
    private var line: UsageLedger.Line
    /// The state machine's totals, which include this queue.
    private var totals: QueueTotals

    init(_ totals: QueueTotals, _ line: UsageLedger.Line) {
        self.totals = totals
        self.line = line
    }

    /// Takes over the messages of a packed queue, which the totals and the line still count.
    init(
        _ packed: PackedQueue, _ extras: PackedQueue.Extras, end: UInt64, _ totals: QueueTotals,
        _ line: UsageLedger.Line
    ) {
        self.totals = totals
        self.line = line
        messages = UInt32(packed.messages)
        qos0Messages = UInt32(packed.qos0Messages)
        bytes = UInt64(packed.bytes)
        storedBytes = extras.shared?.storedBytes ?? Int(packed.bytes)
        denied = extras.denied
        wasNearlyFull = packed.wasNearlyFull
        paged = PagedEntries(packed, extras, end: end, totals.links)
    }

    deinit { leaveTotals() }

    /// Moves all messages into the result, and leaves the queue empty. Returns nil if the queue has
    /// more state than that can hold. The range's largest queue stays, because splits depend on it.
    func pack() -> (PackedQueue, PackedQueue.Extras)? {
        guard residentCount == 0, messages <= PackedQueue.messagesMax, bytes <= UInt32.max,
            totals.largest.queue != ObjectIdentifier(self), let paged, let sum = paged.parkedSum,
            paged.span <= PackedQueue.spanMax,
            !paged.hasLargeRows || storedBytes < InboxLimits.indexPageBytes
        else { return nil }
        let shared = paged.sharedBodies.map {
            PackedQueue.Shared(bodies: $0, storedBytes: storedBytes)
        }
        let packed = PackedQueue(
            scanTime: paged.scanTime,
            bytes: UInt32(bytes), messages: UInt16(messages), qos0Messages: UInt16(qos0Messages),
            lastBlock: sum, wasNearlyFull: wasNearlyFull)
        messages = 0
        bytes = 0
        storedBytes = 0
        self.paged = nil
        let extras = PackedQueue.Extras(
            shared: shared, denied: exchange(&denied, with: DeniedEntries()),
            expiring: .init(gaps: paged.gaps, sweep: paged.sweep))
        return (packed, extras)
    }

    /// Whether loading the index again would cost more than keeping it.
    var isCostlyToLoad: Bool { storedBytes > Int(messages) * InboxLimits.parkedAverageBytesMax }

    /// Pages out all that it can, and parks it. Returns false if nothing is paged.
    func park(_ terms: PagingTerms, scansInBatches: Bool) -> Bool {
        let (resident, wasPaged) = (entries[head...], paged != nil)
        pageOut(keeping: 0, terms)
        guard let paged else { return false }
        // The expiries of entries that were already paged are unknown. They are read when any
        // older entry expires, even one that stays in memory.
        let known = wasPaged ? resident : resident.drop { $0.sequence < paged.first }
        paged.park(until: ScanTime(for: known, inBatches: scansInBatches))
        chargeIndex()
        return true
    }

    private func leaveTotals() {
        totals.messages -= UInt64(messages)
        totals.bytes -= bytes
        totals.storedBytes -= storedBytes
        if totals.largest.queue == ObjectIdentifier(self) { totals.largest = (nil, 0) }
    }

    /// Subtracts the queue's bytes from the tenant's usage, before the queue is removed or moved.
    func releaseUsage() {
        line.amounts.storedBytes -= storedBytes
        line.amounts.indexBytes -= Int(exchange(&indexBytes, with: 0))
    }

    /// This object and its `SessionParts`.
    private static var objectBytes: Int { 208 }

    @inline(__always)
    private func chargeIndex() {
        let used = residentCount * MemoryLayout<Entry>.stride + (paged?.memoryBytes ?? 0)
        // An array has half as much spare capacity on average.
        let now = UInt32(clamping: Self.objectBytes + used + used / 2)
        if now != indexBytes {
            line.amounts.indexBytes += Int(now) - Int(exchange(&indexBytes, with: now))
        }
    }

    /// Transfers the queue's accounting when its session moves to another state machine.
    func move(to other: QueueTotals, _ otherLine: UsageLedger.Line) {
        releaseUsage()
        line = otherLine
        line.amounts.storedBytes += storedBytes
        leaveTotals()
        other.messages += UInt64(messages)
        other.bytes += bytes
        other.storedBytes += storedBytes
        totals = other
        recordSize()
    }

    var isEmpty: Bool { head == entries.count && paged == nil }
    var oldestSequence: UInt64? { head == entries.count ? paged?.first : entries[head].sequence }

    /// Entries from this sequence number on could repeat the packet ID of the oldest one.
    var windowEnd: UInt64 { oldestSequence.map { $0 + InboxLimits.packetIDWindow } ?? .max }

    /// Whether the sequences up to `end` are few enough to be visited one by one.
    func isDense(end: UInt64) -> Bool {
        end - (oldestSequence ?? end) <= UInt64(messages) * Self.denseSequencesPerMessage
    }

    private static var denseSequencesPerMessage: UInt64 { 16 }

    /// Adds the newest entry to a queue that has no paged entries.
    func append(_ entry: Entry) {
        entries.append(entry)
        residentCount += 1
        count(entry, 1)
    }

    /// Adds the newest entry without keeping it in memory. Recent entries are paged out with it.
    func appendPaged(_ entry: Entry) {
        let paged = paged ?? PagedEntries(first: entry.sequence, totals.links)
        self.paged = paged
        if !paged.recent.isEmpty { paged.pageOutRecent() }
        paged.appendPaged(entry)
        countTotals(entry, 1)
    }

    /// Adds the paged entries of a block while the queue is being loaded.
    func appendPaged(_ block: PagedBlock) {
        let paged = paged ?? PagedEntries(first: block.first, totals.links)
        self.paged = paged
        paged.appendPaged(block)
        qos0Messages += UInt32(block.qos0Messages)
        count(messages: Int(PagedBlock.entryCount), bytes: Int(block.bytes))
    }

    /// Adds a stored gap while the queue is being loaded.
    func appendGap(at sequence: UInt64, length: UInt64) {
        paged = paged ?? PagedEntries(first: sequence, totals.links)
        paged?.appendGap(length: length)
    }

    /// Adds entries that differ from `first` only in their sizes and consecutive sequence numbers,
    /// until `nextSize` returns nil. The queue must have no paged entries.
    @inline(__always)
    func appendRun(like first: Entry, _ nextSize: (_ sequence: UInt64) -> Int?) {
        var (entry, byteCount) = (first, 0)
        while let size = nextSize(entry.sequence) {
            entry.byteCount = UInt32(size)
            entries.append(entry)
            entry.sequence += 1
            byteCount += size
        }
        let added = Int(entry.sequence - first.sequence)
        residentCount += added
        if first.qos == 0 { qos0Messages += UInt32(added) }
        if first.expiresAt != 0, added > 0 { nextExpiry = min(nextExpiry, first.expiresAt) }
        count(messages: added, bytes: byteCount)
    }

    /// Removes the oldest entries while each has its message in its own row and `takes` accepts it.
    @inline(__always)
    func removeOldest(while takes: (_ sequence: UInt64) -> Bool) {
        var (removed, byteCount) = (0, 0)
        while head < entries.count {
            let entry = entries[head]
            guard entry.flags & (Entry.gone | Entry.released | Entry.denied) == 0, entry.body < 0,
                takes(entry.sequence)
            else { break }
            if entry.qos == 0 { qos0Messages -= 1 }
            byteCount += Int(entry.byteCount)
            removed += 1
            head += 1
        }
        residentCount -= removed
        count(messages: -removed, bytes: -byteCount)
        closeGaps()
    }

    /// Adds the newest entry after the paged ones, and keeps it in memory.
    func appendRecent(_ entry: Entry) {
        paged?.appendRecent(entry)
        countTotals(entry, 1)
    }

    /// Moves the oldest paged entry into memory. `entry` has the fields of its row.
    func pageIn(_ entry: Entry) {
        guard let paged else { return }
        var entry = entry
        paged.removeFirst(&entry)
        makeResident(entry)
        stopPagingIfDone(paged)
    }

    /// Passes the gap at which the paged entries start.
    func pageIn(gapOfLength length: UInt64) {
        guard let paged else { return }
        paged.removeGap(length: length)
        stopPagingIfDone(paged)
    }

    /// Turns paged entries into gaps, and returns their shared bodies. They must be in order.
    func removePaged(_ rows: [WithdrawCommand.Entry]) -> [Int32] {
        guard let paged else { return [] }
        let bodies = paged.makeGaps(at: rows.map(\.sequence))
        for (row, body) in zip(rows, bodies) {
            let entry = Entry(
                sequence: row.sequence, expiresAt: 0, body: body, byteCount: row.byteCount,
                flags: row.flags)
            countTotals(entry, -1)
        }
        return bodies
    }

    private func stopPagingIfDone(_ paged: PagedEntries) {
        guard paged.span == 0 else { return }
        for recent in paged.recent { makeResident(recent) }
        self.paged = nil
    }

    private func makeResident(_ entry: Entry) {
        entries.append(entry)
        chargeIndex()
        residentCount += 1
        if entry.expiresAt != 0 { nextExpiry = min(nextExpiry, entry.expiresAt) }
    }

    /// What paging must know of a queue's session.
    struct PagingTerms {
        let sentThrough: UInt64
        /// The sequence number after the newest entry.
        let end: UInt64
        /// The range time, if the paged entries may have gaps and a `SweepPlan`.
        let sweptAt: UInt64?
        /// Whether scans for expired messages may come late, in batches.
        let isBelowHalf: Bool
    }

    /// Pages out the newest entries until only `kept` remain in memory. Stops at an entry that may
    /// have been sent, and at a gap unless the terms allow it.
    func pageOut(keeping kept: Int, _ terms: PagingTerms) {
        paged?.pageOutRecent()
        var first = paged?.first ?? terms.end
        var at = entries.count
        for index in (head..<entries.count).reversed() where !entries[index].isRemoved {
            let entry = entries[index]
            guard residentCount > kept, entry.sequence + 1 == first || terms.sweptAt != nil,
                entry.sequence > terms.sentThrough, !entry.isReleased
            else { break }
            (at, first) = (index, entry.sequence)
            residentCount -= 1
        }
        guard at < entries.count else { return }
        let paged = paged ?? PagedEntries(first: terms.end, totals.links)
        self.paged = paged
        if let now = terms.sweptAt {
            let expiry = firstUnscannedExpiry(isAnyUnscanned: terms.isBelowHalf)
            paged.sweep.expect(expiry, amongMessages: messages, now: now)
        }
        paged.prepend(entries[at...].filter { !$0.isRemoved })
        entries = Array(entries[head..<at])
        head = 0
        chargeIndex()
    }

    /// The first expiry for which a scan of the oldest entries may come too late, or `UInt64.max`.
    /// Such scans reach a message in time if all older ones expire before it.
    private func firstUnscannedExpiry(isAnyUnscanned: Bool) -> UInt64 {
        var (first, latest) = (UInt64.max, isAnyUnscanned ? UInt64.max : 0)
        for entry in entries[head...] where !entry.isRemoved {
            let expiry = entry.expiresAt == 0 ? .max : entry.expiresAt
            if expiry < latest { first = min(first, expiry) }
            latest = max(latest, expiry)
        }
        return first
    }

    /// Inserts an entry in sequence order. This is needed because rows are loaded by kind, not by
    /// sequence number.
    func insertSorted(_ entry: Entry) {
        let position = firstIndex(atOrAfter: entry.sequence)
        entries.insert(entry, at: position)
        residentCount += 1
        count(entry, 1)
    }

    private func count(_ entry: Entry, _ sign: Int) {
        countTotals(entry, sign)
        if sign > 0, entry.expiresAt != 0, !entry.isReleased {
            nextExpiry = min(nextExpiry, entry.expiresAt)
        }
    }

    private func countTotals(_ entry: Entry, _ sign: Int) {
        if entry.flags & (Entry.released | Entry.denied) != 0 {
            if entry.isReleased { return releasedCount = UInt32(Int(releasedCount) + sign) }
            denied.count(entry, sign)
        }
        if entry.qos == 0 { qos0Messages = UInt32(Int(qos0Messages) + sign) }
        let size = Int(entry.byteCount)
        let shared = entry.body < 0 ? 0 : max(size - InboxLimits.sharedEntryBytes, 0)
        count(messages: sign, bytes: sign * size, shared: sign * shared)
    }

    private func count(messages added: Int, bytes byteCount: Int, shared: Int = 0) {
        messages = UInt32(Int(messages) + added)
        bytes = UInt64(Int(bytes) + byteCount)
        totals.messages = UInt64(Int(totals.messages) + added)
        totals.bytes = UInt64(Int(totals.bytes) + byteCount)
        storedBytes += byteCount - shared
        totals.storedBytes += byteCount - shared
        line.amounts.storedBytes += byteCount - shared
        recordSize()
    }

    private func recordSize() {
        chargeIndex()
        let size = storedBytes &+ Int(messages) &* MemoryLayout<Entry>.stride
        if size > totals.largest.bytes || totals.largest.queue == ObjectIdentifier(self) {
            totals.largest = (ObjectIdentifier(self), size)
        }
    }

    /// Returns the index of the first entry, removed or not, whose sequence number is at least
    /// `sequence`.
    func firstIndex(atOrAfter sequence: UInt64) -> Int {
        (head..<entries.count).partitionPoint { entries[$0].sequence >= sequence }
    }

    /// Returns the index of an entry, or nil if it has been removed or is not in `entries`.
    func index(of sequence: UInt64) -> Int? {
        let index = firstIndex(atOrAfter: sequence)
        guard index < entries.count, entries[index].sequence == sequence, !entries[index].isRemoved
        else { return nil }
        return index
    }

    /// The fed entries that are older than the oldest droppable one.
    struct Spared {
        var entries = 0
        var bytes: UInt64 = 0
        /// How many of them have the selected QoS.
        var messages: UInt64 = 0
    }

    /// Returns the index of the oldest entry that may be dropped. `isQoS0` selects QoS 0 entries
    /// (true), QoS 1 and 2 entries (false) or any entry (nil).
    func oldestDroppable(isQoS0: Bool?) -> (index: Int?, spared: Spared) {
        var spared = Spared()
        for index in head..<entries.count {
            let entry = entries[index]
            guard !entry.isRemoved, !entry.isReleased else { continue }
            let isSelected = isQoS0 == nil || isQoS0 == (entry.qos == 0)
            if entry.isFed {
                spared.entries += 1
                spared.bytes += UInt64(entry.byteCount)
                if isSelected { spared.messages += 1 }
            } else if isSelected {
                return (index, spared)
            }
        }
        return (nil, spared)
    }

    /// Moves the entries before this index up to it, so that later searches pass no gaps there.
    /// This invalidates only their indices.
    func closeGaps(before end: Int) {
        var start = end
        for index in (head..<end).reversed() where !entries[index].isRemoved {
            start -= 1
            entries.swapAt(start, index)
        }
        head = start
    }

    /// Removes an entry. This invalidates the indices of the other entries.
    func remove(at index: Int) {
        residentCount -= 1
        count(entries[index], -1)
        entries[index].flags |= Entry.gone
        closeGaps()
    }

    private func closeGaps() {
        while head < entries.count, entries[head].isRemoved { head += 1 }
        if head == entries.count {
            entries.removeAll(keepingCapacity: entries.capacity <= 64)
            head = 0
        } else if head >= 64, head * 2 > entries.count {
            entries.removeFirst(head)
            head = 0
        } else if entries.count - head > 64 + 2 * residentCount {
            entries = entries[head...].filter { !$0.isRemoved }
            head = 0
        }
    }

    /// Records that PUBREC was received, so only the PUBREL remains to be sent.
    func release(at index: Int) {
        count(entries[index], -1)
        entries[index].flags |= Entry.released
        entries[index].body = -1
        entries[index].byteCount = 0
        entries[index].expiresAt = 0
        count(entries[index], 1)
    }

    /// Adds an entry to the `DeniedEntries`, or removes it from them.
    func setDenied(_ isDenied: Bool, at index: Int) {
        guard entries[index].isDenied != isDenied else { return }
        entries[index].flags ^= Entry.denied
        denied.count(entries[index], isDenied ? 1 : -1)
    }

    /// Marks an entry as taken by a group member. The entry stays in the queue and no longer
    /// expires.
    func take(at index: Int) {
        count(entries[index], -1)
        entries[index].flags |= Entry.released
        count(entries[index], 1)
    }

    /// Clears the taken mark of an entry that a group member has returned.
    func returnEntry(at index: Int) {
        count(entries[index], -1)
        entries[index].flags &= ~Entry.released
        count(entries[index], 1)
    }

    /// Records that entries up to `sequence` may have been sent. Those with QoS 2 no longer expire
    /// [MQTT-4.3.3-7]. That has been recorded before for the entries up to `earlier`.
    func keep(after earlier: UInt64 = 0, through sequence: UInt64) {
        // Paged entries get the same treatment when they are loaded.
        if let paged, sequence >= paged.end { paged.pageOutRecent() }
        for index in (earlier == 0 ? head : firstIndex(atOrAfter: earlier))..<entries.count {
            guard entries[index].sequence <= sequence else { return }
            if entries[index].qos == 2 { entries[index].expiresAt = 0 }
        }
    }

    /// Remaps the entries' shared body indices to another body table, after `move`.
    func replaceBodies(_ replacement: (Int32) -> Int32) {
        for index in head..<entries.count
        where !entries[index].isRemoved && entries[index].body >= 0 {
            entries[index].body = replacement(entries[index].body)
        }
        paged?.replaceBodies(replacement, totals.links)
    }

    /// Recomputes the exact value of `nextExpiry`.
    func findNextExpiry() {
        nextExpiry = .max
        for entry in entries[head...]
        where !entry.isRemoved && !entry.isReleased && entry.expiresAt != 0 {
            nextExpiry = min(nextExpiry, entry.expiresAt)
        }
    }

    func checkInvariants(_ findings: inout Findings) {
        let resident = entries[head...].filter { !$0.isRemoved }
        findings.expectCount(residentCount, is: resident.count, "a queue's resident entries")
        findings.expect(
            zip(resident, resident.dropFirst()).allSatisfy { $0.sequence < $1.sequence },
            "The entries of a queue are out of order.")
        // The sizes and flags of paged entries are only in the store.
        guard paged == nil else { return }
        let held = resident.filter { !$0.isReleased }
        findings.expectCount(Int(messages), is: held.count, "a queue's messages")
        findings.expectCount(
            Int(bytes), is: held.reduce(0) { $0 + Int($1.byteCount) }, "a queue's bytes")
        findings.expectCount(
            Int(qos0Messages), is: held.count { $0.qos == 0 }, "a queue's QoS 0 messages")
        findings.expectCount(
            Int(releasedCount), is: resident.count - held.count, "a queue's released entries")
        let marked = held.filter(\.isDenied)
        findings.expectCount(
            Int(denied.reliableMessages + denied.qos0Messages), is: marked.count,
            "a queue's denied messages")
        findings.expectCount(
            Int(denied.bytes), is: marked.reduce(0) { $0 + Int($1.byteCount) },
            "a queue's denied bytes")
    }
}

/// Sizes the pages in which a queue's backlog is pushed.
///
/// A page is pushed, and later removed, within one turn, while the loop's other clients wait. It is
/// therefore small, plus twice what the queue has gained since the previous page, so that the
/// subscriber still catches up with any publisher. `end` is the queue's next sequence number.
struct PagePacer {
    private var previousEnd = UInt64.max

    func entriesMax(end: UInt64) -> Int {
        let gained = min(Int(clamping: end - min(previousEnd, end)), InboxLimits.pushPageEntries)
        return min(InboxLimits.backlogPageEntries + 2 * gained, InboxLimits.pushPageEntries)
    }

    mutating func recordPage(end: UInt64) { previousEnd = end }
}
