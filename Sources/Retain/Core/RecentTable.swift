import Base

/// A replicated table that keeps an entry for at least one period, unless `countMax` others have
/// been added since. It has two generations, and drops the older one as a whole.
///
/// ```
///  recent since u64 | count u16, entries | count u16, older entries
/// ```
struct RecentTable<Key: Hashable & Comparable, Value> {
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

    /// Sorts the entries, so that all replicas produce the same bytes.
    func encode(into writer: inout ByteWriter, _ encode: (Key, Value, inout ByteWriter) -> Void) {
        writer.append(bigEndian: since.milliseconds)
        for entries in [recent, older] {
            writer.append(bigEndian: UInt16(truncatingIfNeeded: entries.count))
            for (key, value) in entries.sorted(by: { $0.key < $1.key }) {
                encode(key, value, &writer)
            }
        }
    }

    init() {}

    /// The table is empty if nothing is left to read.
    init(
        _ bytes: RawSpan, _ reader: inout ByteReader,
        _ decode: (RawSpan, inout ByteReader) throws(ByteShortage) -> (Key, Value)
    ) throws(ByteShortage) {
        if reader.isAtEnd { return }
        since = WallTime(milliseconds: try reader.readUInt64(bytes))
        for generation in [\Self.recent, \Self.older] {
            for _ in 0..<(try reader.readUInt16(bytes)) {
                let (key, value) = try decode(bytes, &reader)
                self[keyPath: generation][key] = value
            }
        }
    }
}
