/// A cache that all tenants share, in which no tenant can evict the entries of a much smaller one.
///
/// Holds at most `countMax` entries. When it is full, the tenants with more than half the average
/// number of entries lose theirs, which frees at least half of it.
package struct TenantDividedCache<Key: Hashable & Sendable, Value: Sendable>: Sendable {
    private let countMax: Int
    private var count = 0
    private var entries: [TenantName?: [Key: Value]] = [:]

    package init(countMax: Int) { self.countMax = countMax }

    package func value(for key: Key, of tenant: TenantName?) -> Value? { entries[tenant]?[key] }

    package mutating func insert(_ value: Value, for key: Key, of tenant: TenantName?) {
        if count >= countMax {
            let keptMax = count / max(2 * entries.count, 1)
            entries = entries.filter { $0.value.count <= keptMax }
            count = entries.values.reduce(0) { $0 + $1.count }
        }
        if entries[tenant, default: [:]].updateValue(value, forKey: key) == nil { count += 1 }
    }
}
