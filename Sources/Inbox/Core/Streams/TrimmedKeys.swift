/// Remembers which keys a partition's trimmed messages had, so that the reader of a silent key is
/// not told of a gap.
///
/// Keys share buckets, and a replica knows only the segments that it has sealed since it was
/// loaded. Both can only cause a needless gap. Owned by a `StreamLog`, and not replicated. It takes
/// 128 bytes for each sealed segment, and 8 KiB after the first is trimmed.
struct TrimmedKeys {
    private static var buckets: Int { 1_024 }

    /// The first offset of the oldest segment that was added.
    private var knownFrom = UInt64.max
    /// The buckets that occur in each segment that is still kept, as bits.
    private var kept: [(offsets: Range<UInt64>, words: [UInt64])] = []
    /// For each bucket, the end of the newest trimmed segment in which it occurs.
    private var ends: [UInt64] = []

    mutating func add(_ tags: [UInt32], at offsets: Range<UInt64>) {
        var words = [UInt64](repeating: 0, count: Self.buckets / 64)
        for tag in tags {
            let bucket = Int(tag) % Self.buckets
            words[bucket / 64] |= 1 << (bucket % 64)
        }
        kept.append((offsets, words))
        knownFrom = min(knownFrom, offsets.lowerBound)
    }

    mutating func trim(before first: UInt64) {
        while let oldest = kept.first, oldest.offsets.upperBound <= first {
            if ends.isEmpty { ends = Array(repeating: 0, count: Self.buckets) }
            for bucket in ends.indices where Self.has(bucket, oldest.words) {
                ends[bucket] = oldest.offsets.upperBound
            }
            kept.removeFirst()
        }
    }

    /// Whether a sealed message with this tag may have been at one of these trimmed offsets.
    func mayHave(_ tag: UInt32, in offsets: Range<UInt64>) -> Bool {
        let bucket = Int(tag) % Self.buckets
        return offsets.lowerBound < knownFrom || !ends.isEmpty && ends[bucket] > offsets.lowerBound
            || kept.contains { $0.offsets.overlaps(offsets) && Self.has(bucket, $0.words) }
    }

    private static func has(_ bucket: Int, _ words: [UInt64]) -> Bool {
        words[bucket / 64] & 1 << (bucket % 64) != 0
    }
}
