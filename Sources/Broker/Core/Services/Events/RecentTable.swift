/// The recently used entries of a history, divided among tenants.
///
/// A full table discards a quarter of its entries: the oldest of the tenants that have the most. A
/// tenant with less than an equal share therefore loses nothing. Owned by one worker.
struct RecentTable<Key: Hashable, Entry> {
    private struct Slot {
        let entry: Entry
        let share: UInt64
        /// Unique, so that the order of the dictionary decides nothing.
        var lastUse: Int
    }

    private let countMax: Int
    private var slots: [Key: Slot] = [:]
    private var uses = 0

    init(countMax: Int) { self.countMax = countMax }

    var count: Int { slots.count }

    /// The most recently used first.
    func entries(where isWanted: (Entry) -> Bool) -> [Entry] {
        slots.values.filter { isWanted($0.entry) }.sorted { $0.lastUse > $1.lastUse }.map(\.entry)
    }

    mutating func use(_ key: Key) -> Entry? {
        guard let index = slots.index(forKey: key) else { return nil }
        uses += 1
        slots.values[index].lastUse = uses
        return slots.values[index].entry
    }

    /// Adds or replaces an entry. `share` identifies its tenant.
    mutating func set(_ entry: Entry, for key: Key, share: UInt64) {
        uses += 1
        slots[key] = Slot(entry: entry, share: share, lastUse: uses)
        if slots.count >= countMax { discardQuarter() }
    }

    mutating func removeAll(where isRemoved: (Entry) -> Bool) {
        slots = slots.filter { !isRemoved($0.value.entry) }
    }

    private mutating func discardQuarter() {
        var ranked = slots.map { (key: $0, share: $1.share, lastUse: $1.lastUse, rank: 0) }
        ranked.sort { $0.lastUse > $1.lastUse }
        var counts: [UInt64: Int] = [:]
        for index in ranked.indices {
            ranked[index].rank = counts[ranked[index].share] ?? 0
            counts[ranked[index].share] = ranked[index].rank + 1
        }
        // The sort is stable, so the older of two entries with one rank goes first.
        ranked.sort { $0.rank < $1.rank }
        for item in ranked.suffix(countMax / 4) { slots[item.key] = nil }
    }
}
