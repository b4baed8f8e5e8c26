import Base

/// Reads the rows of a range in key order and in slices: those in a view of the state store,
/// together with the changes that the view lacks.
///
/// Used by one thread at a time, and never by a loop. Memory use is one slice and the changes.
struct RangeRows {
    /// A stored key and its new value, or nil if the row was deleted.
    private typealias Change = (key: [UInt8], value: [UInt8]?)

    let view: any StateView
    /// The keys that remain to be read; nil at the end.
    private var rest: KeyBounds?
    /// The changes within `rest`, in key order.
    private var changes: ArraySlice<Change>

    /// `bounds` are stored keys. `view` must not contain any later change than `unwritten`.
    init(in bounds: KeyBounds, of view: any StateView, with unwritten: UnwrittenChanges?) {
        self.view = view
        rest = bounds
        var newest: [[UInt8]: [UInt8]?] = [:]
        unwritten?.forEach { key, value in
            if bounds.contains(key) { newest.updateValue(value(), forKey: key) }
        }
        changes = newest.sorted { KeyOrder.compare($0.key, $1.key) < 0 }[...]
    }

    var isAtEnd: Bool { rest == nil }

    /// The next slice, which may be empty. It has up to twice the bytes that `limits` allow.
    mutating func next(_ limits: ScanLimits) throws(StoreError) -> StateRows {
        guard let bounds = rest else { return StateRows(bytes: [], count: 0, next: nil) }
        let stored = try view.scan(bounds, limits)
        var (end, bytes) = (stored.next, 0)
        let due = changes.prefix { change in
            if let end, KeyOrder.compare(change.key, end) >= 0 { return false }
            if bytes >= limits.bytesMax {
                end = change.key
                return false
            }
            bytes += change.key.count + (change.value?.count ?? 0)
            return true
        }
        changes.removeFirst(due.count)
        rest = end.map { KeyBounds(start: $0, end: bounds.end) }
        return due.isEmpty ? stored : Self.merge(stored, due, before: end)
    }

    private static func merge(
        _ stored: StateRows, _ changes: ArraySlice<Change>, before end: [UInt8]?
    ) -> StateRows {
        // Only the last change can replace an omitted value.
        let lastKey = changes.last?.key
        var (changes, count) = (changes, 0)
        var writer = ByteWriter(capacity: stored.bytes.count + 256)
        func append(_ key: RawSpan, _ value: RawSpan) {
            writer.append(bigEndian: UInt32(key.byteCount))
            writer.append(bigEndian: UInt32(value.byteCount))
            writer.append(key)
            writer.append(value)
            count += 1
        }
        func appendChange() {
            let (key, value) = changes.removeFirst()
            if let value { append(key.span.bytes, value.span.bytes) }
        }
        stored.forEach { key, value in
            if let end, KeyOrder.compare(end, key) <= 0 { return }
            while let first = changes.first, KeyOrder.compare(first.key, key) < 0 { appendChange() }
            let isChanged = changes.first.map { KeyOrder.compare($0.key, key) == 0 } ?? false
            if !isChanged { append(key, value) }
        }
        while !changes.isEmpty { appendChange() }
        var merged = StateRows(bytes: writer.array, count: count, next: end)
        if let value = stored.omitted, end == stored.next, value.key != lastKey {
            merged.omit(value)
        }
        return merged
    }
}
