import Base
import MQTT

/// One page of a `WithdrawalQuery`, while the leader reads its rows. Queues that share a body read
/// it once.
struct WithdrawalSearch {
    /// A page is searched, and later removed, within one turn of its loop.
    private static var entriesMax: Int { 2_048 }
    private static var bytesMax: Int { 4 << 20 }
    /// Bounds the command.
    private static var nameBytesMax: Int { 256 << 10 }

    /// An entry whose message is not known yet.
    struct Candidate {
        let read: EntryRead
        /// Nil if only its row has them.
        let flags: UInt8?
    }

    /// The part of one queue that the page examines.
    struct Part {
        var queue = WithdrawCommand.Queue()
        var candidates: [Candidate] = []
        /// Entries before these sequences may have been sent: with any QoS, and with QoS 2.
        var unsentFrom: UInt64 = 0
        var unsentQoS2From: UInt64 = 0
        /// The exceptions: these were set aside instead of being sent.
        var setAside = SetAsideEntries()
    }

    let query: WithdrawalQuery
    private(set) var keys: [[UInt8]] = []
    private(set) var byteCount = 0
    var next: WithdrawalPosition?
    private var parts: [Part] = []
    private var bodyValues: [Int32: Int] = [:]
    private var entryCount = 0
    private var nameBytes = 0

    init(_ query: WithdrawalQuery) { self.query = query }

    var hasRoom: Bool {
        entryCount < Self.entriesMax && byteCount < Self.bytesMax && nameBytes < Self.nameBytesMax
    }

    mutating func begin(_ part: Part) {
        parts.append(part)
        nameBytes += part.queue.clientID.count
    }

    /// Counts rows whose single sizes are not known.
    mutating func expect(bytes: Int) { byteCount += bytes }

    /// Adds an entry to the newest part. `page` has the keys of this entry alone.
    mutating func add(_ entry: SessionQueue.Entry, _ page: EntryPage, isPaged: Bool) {
        var read = page.entries[0]
        if read.rowValue >= 0 {
            read.rowValue = addKey(page.keys[read.rowValue], bytes: entry.rowBytes)
        }
        if read.bodyValue >= 0 {
            read.bodyValue =
                bodyValues[entry.body] ?? addKey(page.keys[read.bodyValue], bytes: entry.byteCount)
            bodyValues[entry.body] = read.bodyValue
        }
        let candidate = Candidate(read: read, flags: isPaged ? nil : entry.flags)
        parts[parts.count - 1].candidates.append(candidate)
        entryCount += 1
    }

    private mutating func addKey(_ key: [UInt8], bytes: UInt32) -> Int {
        keys.append(key)
        byteCount += Int(bytes)
        return keys.count - 1
    }

    /// `values` are those of `keys`. An entry that has left its queue meanwhile has none.
    func page(_ values: [[UInt8]?]) -> WithdrawalPage {
        var page = WithdrawalPage(next: next)
        page.command.tenant = query.tenant
        for part in parts {
            var queue = part.queue
            for entry in part.candidates.compactMap({ selected($0, values) }) {
                let firstUnsent = entry.flags & 3 == 2 ? part.unsentQoS2From : part.unsentFrom
                if entry.sequence < firstUnsent, !part.setAside.contains(entry.sequence) {
                    page.inFlight += 1
                } else {
                    queue.entries.append(entry)
                }
            }
            if !queue.entries.isEmpty { page.command.queues.append(queue) }
            if queue.clientID == next?.clientID {
                page.next?.isCounted = queue.isCounted || !queue.entries.isEmpty
            }
        }
        return page
    }

    /// Nil also for a gap, and for a message of a stream or of a group.
    private func selected(_ candidate: Candidate, _ values: [[UInt8]?]) -> WithdrawCommand.Entry? {
        let read = candidate.read
        let row = read.rowValue < 0 ? nil : values[read.rowValue].flatMap(StoredEntry.decode)
        let record = read.bodyValue < 0 ? row?.record : values[read.bodyValue]?.dropFirst()
        guard let record, let flags = candidate.flags ?? row?.flags,
            flags & (SessionQueue.Entry.gone | SessionQueue.Entry.fed) == 0,
            !OrderedGroupMark.isAmong(row?.idBytes ?? []), record.withUnsafeBytes(selects)
        else { return nil }
        return .init(sequence: read.sequence, flags: flags, byteCount: UInt32(record.count))
    }

    private func selects(_ record: UnsafeRawBufferPointer) -> Bool {
        guard let view = try? MessageRecordView.decode(RawSpan(_unsafeBytes: record)),
            view.fields.wallTime <= query.before
        else { return false }
        let topic = UnsafeRawBufferPointer(rebasing: record[view.topic.range])
        return query.filter.withUnsafeBytes { TopicMatch.matches(filter: $0, topic: topic) }
    }
}
