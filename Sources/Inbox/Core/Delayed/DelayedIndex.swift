import Base

/// The delayed messages of one shard, in the order of their IDs. Each takes 24 bytes; the message
/// itself is only in the storage engine.
///
/// Owned by the shard's record, and bounded by `DelayedShards.messagesMax`. No chunk is empty.
final class DelayedIndex {
    struct Entry {
        let id: DelayedID
        let byteCount: UInt32
        let topicHash: UInt32

        /// What it counts in its tenant's storage.
        var cost: Int { Int(byteCount) + InboxLimits.sharedEntryBytes }
    }

    /// A chunk is split at this size, which bounds the entries that an insert moves.
    private static var chunkMax: Int { 256 }

    /// A split leaves chunks half empty.
    static var entryMemoryBytes: Int { 2 * MemoryLayout<Entry>.stride }

    private var chunks: [[Entry]] = []
    private(set) var count = 0
    private(set) var cost = 0

    /// The entry that is due first, and its range time. No date is due without an offset.
    func next(dateOffset: Int64?) -> (entry: Entry, due: UInt64)? {
        guard let first = chunks.first?.first else { return nil }
        let delay = first.id.date == nil ? (entry: first, due: first.id.dueAt) : nil
        guard let dateOffset, let dated = firstDated, let date = dated.id.date else { return delay }
        let due = date.shifted(byMilliseconds: 0 &- dateOffset).milliseconds
        return due < delay?.due ?? .max ? (dated, due) : delay
    }

    private var firstDated: Entry? {
        guard chunks.last?.last?.id.date != nil else { return nil }
        let start = DelayedID(date: .zero, number: 0)
        return chunks[chunk(for: start)...].joined().first { $0.id >= start }
    }

    func insert(_ entry: Entry) {
        count += 1
        cost += entry.cost
        guard !chunks.isEmpty else {
            chunks = [[entry]]
            return
        }
        let at = chunk(for: entry.id)
        chunks[at].insert(entry, at: chunks[at].lastIndex { $0.id < entry.id }.map { $0 + 1 } ?? 0)
        guard chunks[at].count == Self.chunkMax else { return }
        let full = chunks[at]
        let half = Self.chunkMax / 2
        chunks[at...at] = [Array(full[..<half]), Array(full[half...])]
    }

    func remove(_ id: DelayedID) -> Entry? {
        let at = chunk(for: id)
        guard !chunks.isEmpty, let position = chunks[at].firstIndex(where: { $0.id == id }) else {
            return nil
        }
        let entry = chunks[at].remove(at: position)
        if chunks[at].isEmpty { chunks.remove(at: at) }
        count -= 1
        cost -= entry.cost
        invariant(
            chunks.isEmpty ? count == 0 && cost == 0 : count > 0 && cost >= 0,
            "\(chunks.count) chunks hold \(count) delayed messages that cost \(cost) bytes")
        return entry
    }

    /// The entries that a query wants, and where the next query begins if more may follow.
    func page(_ query: DelayedQuery) -> (entries: [Entry], next: DelayedID?) {
        var found: [Entry] = []
        var bytes = 0
        var scanned = 0
        for entry in chunks[chunk(for: query.first)...].joined() where entry.id >= query.first {
            guard found.count < query.limit, bytes < DelayedShards.pageBytes,
                scanned < DelayedShards.scannedMax
            else {
                return (found, entry.id)
            }
            scanned += 1
            guard query.topicHash ?? entry.topicHash == entry.topicHash else { continue }
            found.append(entry)
            bytes += entry.cost
        }
        return (found, nil)
    }

    /// The last chunk that begins at or before the ID, or else the first.
    private func chunk(for id: DelayedID) -> Int {
        guard !chunks.isEmpty else { return 0 }
        return (1..<chunks.count).partitionPoint { chunks[$0][0].id > id } - 1
    }
}
