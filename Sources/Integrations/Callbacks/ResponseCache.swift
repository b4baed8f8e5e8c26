import Base

/// Recent decisions of a callback, by the digest of their request.
///
/// Entries are kept in two generations. When the newer one reaches half of `bytesMax`, the older
/// one is discarded, so the cache is bounded without any scan.
package struct ResponseCache<Value: Sendable>: Sendable {
    /// The entries of one generation.
    package typealias Generation = [[UInt8]: (value: Value, expiry: Instant)]

    /// The estimated size of an entry's key and table slot.
    package static var entryBytes: Int { 256 }

    private let bytesMax: Int
    private var entries = TwoGenerations<[UInt8], Generation.Value>()
    private var newerBytes = 0
    private var olderBytes = 0

    package init(bytesMax: Int) { self.bytesMax = bytesMax }

    var bytes: Int { newerBytes + olderBytes }

    package func value(for key: [UInt8], now: Instant) -> Value? {
        guard let entry = entries[key], now < entry.expiry else {
            return nil
        }
        return entry.value
    }

    /// Returns the discarded generation, if any, for the caller to free outside its lock.
    package mutating func insert(
        _ value: Value, for key: [UInt8], bytes: Int, expiry: Instant
    ) -> Generation? {
        if entries.insert((value, expiry), for: key) {
            newerBytes += Self.entryBytes
        }
        newerBytes += bytes
        // The two generations share the limit.
        let generationBytesMax = bytesMax / 2
        guard newerBytes >= generationBytesMax else { return nil }
        olderBytes = newerBytes
        newerBytes = 0
        return entries.rotate()
    }
}
