import Base

/// Recent decisions of a callback, by the digest of their request.
///
/// Entries are kept in two generations. When the newer one reaches half of `bytesMax`, the older
/// one is discarded, so the cache is bounded without any scan.
package struct ResponseCache<Value: Sendable>: Sendable {
    /// The entries of one generation.
    package struct Generation: Sendable {
        fileprivate var entries: [[UInt8]: (value: Value, expiry: Instant)] = [:]
        fileprivate var bytes = 0
    }

    /// The estimated size of an entry's key and table slot.
    package static var entryBytes: Int { 256 }

    private let bytesMax: Int
    private var newer = Generation()
    private var older = Generation()

    package init(bytesMax: Int) { self.bytesMax = bytesMax }

    var bytes: Int { newer.bytes + older.bytes }

    package func value(for key: [UInt8], now: Instant) -> Value? {
        guard let entry = newer.entries[key] ?? older.entries[key], now < entry.expiry else {
            return nil
        }
        return entry.value
    }

    /// Returns the discarded generation, if any, for the caller to free outside its lock.
    package mutating func insert(
        _ value: Value, for key: [UInt8], bytes: Int, expiry: Instant
    ) -> Generation? {
        if newer.entries.updateValue((value, expiry), forKey: key) == nil {
            newer.bytes += Self.entryBytes
        }
        newer.bytes += bytes
        guard newer.bytes >= bytesMax / 2 else { return nil }
        defer { (older, newer) = (newer, Generation()) }
        return older
    }
}
