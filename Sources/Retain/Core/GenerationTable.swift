import Base

/// A replicated table that keeps an entry for at least one period, unless `countMax` others have
/// been added since. It has two generations, and drops the older one as a whole.
struct GenerationTable<Key: WireValue & Hashable & Comparable, Value: WireValue>: WireRecord {
    private var recent: [Key: Value] = [:]
    private var older: [Key: Value] = [:]
    /// When the recent generation began.
    private(set) var since = WallTime.zero

    var isEmpty: Bool { recent.isEmpty && older.isEmpty }
    var olderCount: Int { older.count }

    subscript(key: Key) -> Value? {
        get { recent[key] ?? older[key] }
        set { recent[key] = newValue }
    }

    /// Begins a new generation if that is due. Call it before an entry is added.
    mutating func advance(to time: WallTime, periodSeconds: UInt64, countMax: Int) {
        guard recent.count >= countMax || time >= since.advanced(bySeconds: periodSeconds) else {
            return
        }
        older = exchange(&recent, with: [:])
        since = time
    }

    static var blank: Self { Self() }

    mutating func code(_ wire: inout Wire) {
        wire.field(&since)
        wire.dictionary(&recent, .u16)
        wire.dictionary(&older, .u16)
    }
}
