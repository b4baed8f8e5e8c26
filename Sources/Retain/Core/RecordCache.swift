import Base

/// Records that were written of late or read from the store, so that who subscribes next finds them
/// in memory, beside their topics.
///
/// ```
///  place in a topic's entry:  generation u32 | handle u32      (0: not here)
/// ```
/// When reads have filled it it begins anew, and all places of the generation before are void: a
/// filter that matches more than fits gains nothing, and costs one copy of a record. What is
/// written goes in only while there is room. Owned by one `TopicIndex`; at most
/// `RetainLimits.cacheBytesMax`.
struct RecordCache: ~Copyable {
    private var arena = BlockArena()
    private var generation: UInt64 = 1

    /// Bytes of records, rounded up.
    var byteCount: Int { arena.liveBytes }

    /// Valid until the cache changes.
    func record(at position: UInt64, _ byteCount: UInt32) -> UnsafeRawBufferPointer? {
        guard position >> 32 == generation else { return nil }
        return UnsafeRawBufferPointer(
            start: arena[UInt32(truncatingIfNeeded: position)], count: Int(byteCount))
    }

    func hasRoom(for byteCount: Int) -> Bool {
        arena.liveBytes + byteCount <= RetainLimits.cacheBytesMax
    }

    /// Where the record is kept; 0 if it is too large.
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
