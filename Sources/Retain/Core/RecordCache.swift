import Base

/// Caches records that were recently written or read from the store, so that the next subscriber is
/// served from memory.
///
/// ```
///   location in a topic's entry:  generation u32 | handle u32      (0: not cached)
/// ```
/// When reads fill the cache, it is emptied and a new generation starts, which invalidates all
/// earlier locations. A filter that matches more than the cache can hold gains nothing and costs
/// one extra copy per record. A written record is cached only if there is room. The cache is owned
/// by one `TopicIndex` and bounded by `RetainLimits.cacheBytesMax`.
struct RecordCache: ~Copyable {
    private let bytesMax: Int
    private var arena = BlockArena()
    private var generation: UInt64 = 1

    init(bytesMax: Int) { self.bytesMax = min(bytesMax, RetainLimits.cacheBytesMax) }

    /// The bytes of cached records, rounded up.
    var byteCount: Int { arena.liveBytes }

    /// Returns a cached record. The buffer is valid until the cache changes.
    func record(at position: UInt64, _ byteCount: UInt32) -> UnsafeRawBufferPointer? {
        guard position >> 32 == generation else { return nil }
        return UnsafeRawBufferPointer(
            start: arena[UInt32(truncatingIfNeeded: position)], count: Int(byteCount))
    }

    func hasRoom(for byteCount: Int) -> Bool {
        arena.liveBytes + byteCount <= bytesMax
    }

    /// Caches a record and returns its location, or 0 if the record is too large.
    mutating func keep(_ record: UnsafeRawBufferPointer) -> UInt64 {
        guard let bytes = record.baseAddress, record.count <= RetainLimits.cachedRecordMax else {
            return 0
        }
        if !hasRoom(for: record.count) {
            arena = BlockArena()
            generation = generation % UInt64(UInt32.max) + 1
        }
        let handle = arena.allocate(record.count)
        arena[handle].copyMemory(from: bytes, byteCount: record.count)
        return generation << 32 | UInt64(handle)
    }

    mutating func forget(_ position: UInt64, _ byteCount: UInt32) {
        guard position >> 32 == generation else { return }
        arena.free(UInt32(truncatingIfNeeded: position), Int(byteCount))
    }
}
