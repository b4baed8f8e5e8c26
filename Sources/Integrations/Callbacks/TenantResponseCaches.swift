import Base
import Policy

/// A `ResponseCache` for each tenant, within one limit. Not thread-safe.
///
/// At the limit the largest caches are discarded, so no tenant evicts the entries of a smaller one.
package struct TenantResponseCaches<Value: Sendable>: Sendable {
    private let bytesMax: Int
    private var caches: [TenantName?: ResponseCache<Value>] = [:]
    private var bytes = 0

    package init(bytesMax: Int) { self.bytesMax = bytesMax }

    /// Finds the entries of the tenant, and those that were inserted for no tenant.
    package func value(for key: [UInt8], of tenant: TenantName, now: Instant) -> Value? {
        caches[tenant]?.value(for: key, now: now) ?? caches[nil]?.value(for: key, now: now)
    }

    /// Returns what was discarded, for the caller to free outside its lock.
    package mutating func insert(
        _ value: Value, for key: [UInt8], of tenant: TenantName?, bytes added: Int, expiry: Instant
    ) -> [any Sendable] {
        var cache = caches.removeValue(forKey: tenant) ?? ResponseCache(bytesMax: bytesMax / 4 * 3)
        bytes -= cache.bytes
        var discarded: [any Sendable] = []
        if let old = cache.insert(value, for: key, bytes: added, expiry: expiry) {
            discarded.append(old)
        }
        bytes += cache.bytes
        caches[tenant] = cache
        guard bytes > bytesMax else { return discarded }
        for (owner, largest) in caches.sorted(by: { $0.value.bytes > $1.value.bytes }) {
            guard bytes > bytesMax / 4 * 3 else { break }
            bytes -= largest.bytes
            caches[owner] = nil
            discarded.append(largest)
        }
        return discarded
    }
}
