/// A dictionary that is bounded without any scan: new entries go to the newer of two generations,
/// and `rotate` discards the older one. Its owner decides when, by count, bytes or age.
///
/// Not for the hot path, because its methods are not specialized.
package struct TwoGenerations<Key: Hashable, Value> {
    private var newer: [Key: Value] = [:]
    private var older: [Key: Value] = [:]

    package init() {}

    /// A key that both generations have counts twice.
    package var count: Int { newer.count + older.count }
    package var newerCount: Int { newer.count }

    package subscript(key: Key) -> Value? { newer[key] ?? older[key] }

    /// Returns whether the newer generation has grown.
    @discardableResult
    package mutating func insert(_ value: Value, for key: Key) -> Bool {
        newer.updateValue(value, forKey: key) == nil
    }

    package mutating func remove(_ key: Key) -> Value? {
        let earlier = older.removeValue(forKey: key)
        return newer.removeValue(forKey: key) ?? earlier
    }

    /// Returns the discarded generation, so that the caller can free it outside a lock.
    @discardableResult
    package mutating func rotate() -> [Key: Value] {
        defer {
            older = newer
            newer = [:]
        }
        return older
    }
}

extension TwoGenerations: Sendable where Key: Sendable, Value: Sendable {}
