import Base

/// Remembers the newest offset at which each key and each topic level occurred in a partition. A
/// reader that is past the last message that its filter can match has lost nothing to trimming.
///
/// Names share buckets, and a replica knows only the messages since it was loaded. Both can only
/// cause a needless gap. Owned by a `StreamLog`, and not replicated. It takes 4 KiB for the keys
/// and for each level.
struct RecentTopics {
    private static var buckets: Int { 512 }
    /// Any filter matches the levels after these.
    private static var levelsMax: Int { 8 }

    private var knownFrom = UInt64.max
    /// The buckets of the keys, and then those of each level. 0 stands for no message.
    private var newest: [UInt64] = []

    mutating func add(_ topic: UnsafeRawBufferPointer, tag: UInt32, at offset: UInt64) {
        knownFrom = min(knownFrom, offset)
        Self.forEachBucket(of: topic, tag: tag) { bucket in
            while newest.count <= bucket { newest += repeatElement(0, count: Self.buckets) }
            newest[bucket] = offset
        }
    }

    /// Whether a message at this offset or later may match. An empty filter matches all topics.
    func mayMatch(_ filter: [UInt8], tag: UInt32?, from offset: UInt64) -> Bool {
        guard offset >= knownFrom, !filter.isEmpty else { return true }
        var hasAll = true
        filter.withUnsafeBytes { filter in
            Self.forEachBucket(of: filter, tag: tag) { bucket in
                if bucket >= newest.count || newest[bucket] < offset { hasAll = false }
            }
        }
        return hasAll
    }

    /// Visits the buckets of the key and of each level that is not a wildcard.
    @inline(__always)
    private static func forEachBucket(
        of name: UnsafeRawBufferPointer, tag: UInt32?, _ visit: (Int) -> Void
    ) {
        if let tag { visit(Int(tag) % buckets) }
        var start = 0
        for row in 1...levelsMax where start <= name.count {
            let level = name[start...].prefix { $0 != UInt8(ascii: "/") }
            start = level.endIndex + 1
            if level.first == UInt8(ascii: "+") || level.first == UInt8(ascii: "#") { continue }
            let hash = BucketHash.hash(UnsafeRawBufferPointer(rebasing: level))
            visit(row * buckets + Int(hash % UInt64(buckets)))
        }
    }
}
