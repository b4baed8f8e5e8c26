import Base
import KV

/// What all queues of a machine hold together.
package final class QueueTotals {
    package fileprivate(set) var messages: UInt64 = 0
    package fileprivate(set) var bytes: UInt64 = 0
}

/// The index of one session's queue: where each entry stands, never its bytes.
///
/// `entries` holds the oldest entries in the order of their sequences. An entry that leaves the
/// middle stays as a gap until everything before it has left, or until gaps are most of the array.
/// The rest of a long queue is in `paged`. All counts include that rest.
final class SessionQueue {
    /// One queued message. 32 bytes.
    struct Entry {
        var sequence: UInt64
        /// Range time in milliseconds, 0 if never.
        var expiresAt: UInt64
        /// Index in the table of shared bodies, or -1: the body lies in the entry's own row.
        var body: Int32
        /// Bytes of the record.
        var byteCount: UInt32
        /// Bits 0 and 1 QoS, 2 retain (as `DeliveryOptions.stored`), 3 PUBREC received or taken by
        /// a group's member, 4 the row holds subscription ids, 7 gone.
        var flags: UInt8

        static let released: UInt8 = 8
        static let hasIDs: UInt8 = 16
        static let gone: UInt8 = 128

        var qos: UInt8 { flags & 3 }
        var isReleased: Bool { flags & Self.released != 0 }
        var hasIDs: Bool { flags & Self.hasIDs != 0 }
        var isGone: Bool { flags & Self.gone != 0 }
    }

    private(set) var entries: [Entry] = []
    /// Everything before it has left.
    private(set) var head = 0
    /// Entries that hold a message (not gone, not released).
    private(set) var messages: UInt32 = 0
    /// Their bytes.
    private(set) var bytes: UInt64 = 0
    /// Those of them with QoS 0.
    private(set) var qos0Messages: UInt32 = 0
    /// Entries whose PUBREL is owed.
    private(set) var releasedCount: UInt32 = 0
    /// No entry in `entries` expires before it (it may be too early); `UInt64.max` if none does.
    var nextExpiry = UInt64.max
    /// The entries behind `entries`; nil unless at least one of them is only in the store.
    private(set) var paged: PagedEntries?
    /// Entries in `entries` that are not gone.
    private(set) var residentCount = 0
    /// Messages that were queued when publishers were first slowed; 0 while they are not slowed.
    /// Only the leader reads it, and it is not stored.
    var congestionLevel: UInt32 = 0
    /// Where the bytes count towards the tenant's space.
    private var line: UsageLedger.Line
    /// The machine's, in which this queue is counted.
    private var totals: QueueTotals

    init(_ totals: QueueTotals, _ line: UsageLedger.Line) {
        self.totals = totals
        self.line = line
    }

    deinit {
        totals.messages -= UInt64(messages)
        totals.bytes -= bytes
    }

    /// The queue goes with everything in it.
    func forgetBytes() { line.amounts.storedBytes -= Int(bytes) }

    /// The session goes to another machine.
    func move(to other: QueueTotals, _ otherLine: UsageLedger.Line) {
        forgetBytes()
        line = otherLine
        line.amounts.storedBytes += Int(bytes)
        totals.messages -= UInt64(messages)
        totals.bytes -= bytes
        other.messages += UInt64(messages)
        other.bytes += bytes
        totals = other
    }

    var isEmpty: Bool { head == entries.count && paged == nil }
    var oldestSequence: UInt64? { head == entries.count ? paged?.first : entries[head].sequence }

    /// Adds the newest entry to a queue that has no paged entries.
    func append(_ entry: Entry) {
        entries.append(entry)
        residentCount += 1
        count(entry, 1)
    }

    /// Adds the newest entry without keeping it in memory. Recent entries are paged out with it.
    func appendPaged(_ entry: Entry) {
        let paged = paged ?? PagedEntries(first: entry.sequence)
        self.paged = paged
        if !paged.recent.isEmpty { paged.pageOutRecent() }
        paged.appendPaged(entry)
        countTotals(entry, 1)
    }

    /// Adds the newest entry behind the paged ones, and keeps it in memory.
    func appendRecent(_ entry: Entry) {
        paged?.appendRecent(entry)
        countTotals(entry, 1)
    }

    /// Moves the oldest paged entry into memory. `entry` has the fields of its row.
    func pageIn(_ entry: Entry) {
        guard let paged else { return }
        var entry = entry
        entry.body = paged.removeFirst()
        makeResident(entry)
        guard paged.count == 0 else { return }
        for recent in paged.recent { makeResident(recent) }
        self.paged = nil
    }

    private func makeResident(_ entry: Entry) {
        entries.append(entry)
        residentCount += 1
        if entry.expiresAt != 0 { nextExpiry = min(nextExpiry, entry.expiresAt) }
    }

    /// Pages out the newest entries until `kept` are in memory. It stops at a gap in the sequences
    /// and at an entry that may have been sent. `end` is the sequence behind the newest entry.
    func pageOut(keeping kept: Int, sentThrough: UInt64, end: UInt64) {
        paged?.pageOutRecent()
        var first = paged?.first ?? end
        var at = entries.count
        while at > head, residentCount > kept, entries[at - 1].sequence + 1 == first,
            first - 1 > sentThrough, !entries[at - 1].isGone, !entries[at - 1].isReleased
        {
            at -= 1
            first -= 1
            residentCount -= 1
        }
        guard at < entries.count else { return }
        let paged = paged ?? PagedEntries(first: end)
        self.paged = paged
        paged.prepend(entries[at...])
        entries = Array(entries[head..<at])
        head = 0
    }

    /// Puts an entry where its sequence belongs; rows are loaded by kind, not by sequence.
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
        if entry.isReleased {
            releasedCount = UInt32(Int(releasedCount) + sign)
        } else {
            messages = UInt32(Int(messages) + sign)
            bytes = UInt64(Int(bytes) + sign * Int(entry.byteCount))
            totals.messages = UInt64(Int(totals.messages) + sign)
            totals.bytes = UInt64(Int(totals.bytes) + sign * Int(entry.byteCount))
            if entry.qos == 0 { qos0Messages = UInt32(Int(qos0Messages) + sign) }
            line.amounts.storedBytes += sign * Int(entry.byteCount)
        }
    }

    /// Index of the first entry, gone or not, at or behind a sequence.
    func firstIndex(atOrAfter sequence: UInt64) -> Int {
        var low = head
        var high = entries.count
        while low < high {
            let middle = (low + high) / 2
            if entries[middle].sequence < sequence { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// Index of a live entry.
    func index(of sequence: UInt64) -> Int? {
        let index = firstIndex(atOrAfter: sequence)
        guard index < entries.count, entries[index].sequence == sequence, !entries[index].isGone
        else { return nil }
        return index
    }

    /// Index of the oldest entry that may be dropped: of QoS 0, of the others, or of any.
    func oldestDroppable(isQoS0: Bool?) -> Int? {
        var index = head
        while index < entries.count {
            if !entries[index].isGone, !entries[index].isReleased,
                isQoS0 == nil || isQoS0 == (entries[index].qos == 0)
            {
                return index
            }
            index += 1
        }
        return nil
    }

    /// Takes an entry out: indices of others do not hold any more.
    func remove(at index: Int) {
        count(entries[index], -1)
        entries[index].flags |= Entry.gone
        residentCount -= 1
        while head < entries.count, entries[head].isGone { head += 1 }
        if head == entries.count {
            entries.removeAll(keepingCapacity: entries.capacity <= 64)
            head = 0
        } else if head >= 64, head * 2 > entries.count {
            entries.removeFirst(head)
            head = 0
        } else if entries.count - head > 64 + 2 * residentCount {
            entries = entries[head...].filter { !$0.isGone }
            head = 0
        }
    }

    /// PUBREC received: only the PUBREL is owed from now on.
    func release(at index: Int) {
        count(entries[index], -1)
        entries[index].flags |= Entry.released
        entries[index].body = -1
        entries[index].byteCount = 0
        entries[index].expiresAt = 0
        count(entries[index], 1)
    }

    /// A group's member has taken it: it stays, and expires no more.
    func take(at index: Int) {
        count(entries[index], -1)
        entries[index].flags |= Entry.released
        count(entries[index], 1)
    }

    /// A group's member gave a taken entry back.
    func giveBack(at index: Int) {
        count(entries[index], -1)
        entries[index].flags &= ~Entry.released
        count(entries[index], 1)
    }

    /// Entries up to `sequence` may have been sent: those of QoS 2 expire no more [MQTT-4.3.3-7].
    func keep(through sequence: UInt64) {
        // Paged entries get the same treatment when they are loaded.
        if let paged, sequence >= paged.end { paged.pageOutRecent() }
        for index in head..<entries.count {
            guard entries[index].sequence <= sequence else { return }
            if entries[index].qos == 2 { entries[index].expiresAt = 0 }
        }
    }

    /// Gives entries the shared bodies of another table.
    func replaceBodies(_ replacement: (Int32) -> Int32) {
        for index in head..<entries.count where !entries[index].isGone && entries[index].body >= 0 {
            entries[index].body = replacement(entries[index].body)
        }
        paged?.replaceBodies(replacement)
    }

    /// Makes `nextExpiry` exact again.
    func findNextExpiry() {
        nextExpiry = .max
        for entry in entries[head...]
        where !entry.isGone && !entry.isReleased && entry.expiresAt != 0 {
            nextExpiry = min(nextExpiry, entry.expiresAt)
        }
    }
}
