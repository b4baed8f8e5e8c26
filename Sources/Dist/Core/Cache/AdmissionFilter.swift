import Base

/// Remembers which topics have missed the route cache recently, so that a topic gets an entry on
/// its second miss and topics that occur only once evict few entries.
///
/// It is a Bloom filter with one hash function. It is cleared when an eighth of its bits are set,
/// so on average one new topic in sixteen is mistaken for a repeated one. That also admits topics
/// whose misses are too far apart to be remembered. Owned by a route cache.
struct AdmissionFilter {
    private static var bitCount: Int { 1 << 20 }
    private static var setBitsMax: Int { bitCount / 8 }

    private let hasher: TableHash
    /// Empty until the first miss.
    private var words: [UInt64] = []
    private var setBits = 0
    /// How often the filter has been cleared. It is part of the hash, so that different topics
    /// collide each time.
    private var generation: UInt64 = 0

    init(hasher: TableHash) { self.hasher = hasher }

    var byteCount: Int { words.count * 8 }

    /// Records a miss. Returns true if the topic should be cached.
    mutating func admits(tenant: UInt32, topic: UnsafeRawBufferPointer) -> Bool {
        if words.isEmpty || setBits == Self.setBitsMax { clear() }
        let hash = hasher.hash(topic, salt: generation &<< 32 | UInt64(tenant))
        let bit = Int(truncatingIfNeeded: hash) & (Self.bitCount - 1)
        let mask: UInt64 = 1 &<< UInt64(bit & 63)
        if words[bit / 64] & mask != 0 { return true }
        words[bit / 64] |= mask
        setBits += 1
        return false
    }

    private mutating func clear() {
        words = Array(repeating: 0, count: Self.bitCount / 64)
        setBits = 0
        generation &+= 1
    }
}
