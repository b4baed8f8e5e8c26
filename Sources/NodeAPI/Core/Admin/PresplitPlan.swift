import Base
import KV

/// Chooses the splits that divide a store into a given number of ranges with about equally many
/// hash buckets.
///
/// Each existing range is allotted a number of parts by its width, and is split between two of its
/// parts. Planning again after those splits continues the same division:
///
/// ```
///   to 5 ranges:   |--------------5--------------|
///                  |-----2-----|--------3--------|
///                  |--1--|--1--|--1--|-----2-----|
/// ```
/// The plan depends only on the boundaries, so concurrent requests choose the same splits. The
/// wildcard filters of `dist` are not hashed, so the plan never divides them.
package enum PresplitPlan {
    /// One split.
    package struct Split: Equatable, Sendable {
        /// The position of the range in the list that was planned for.
        package var index: Int
        package var key: [UInt8]
    }

    private static let bucketCount = 65_536

    /// The next splits, at most one per range. Empty if there are at least `count` ranges, or if
    /// no range can be divided. `ranges` are the bounds of all ranges of the store.
    package static func splits(of ranges: [KeyBounds], in store: StoreKind, count: Int) -> [Split] {
        guard let prefix = prefix(of: store) else { return [] }
        let spans = ranges.map { buckets(in: $0, prefix) }
        var parts = [Int](repeating: 1, count: spans.count)
        for _ in 0..<max(count - spans.count, 0) {
            let widest = spans.indices.max {
                spans[$0].count * parts[$1] < spans[$1].count * parts[$0]
            }
            guard let widest, spans[widest].count > parts[widest] else { break }
            parts[widest] += 1
        }
        return spans.indices.filter { parts[$0] > 1 }.map { index in
            let span = spans[index]
            let bucket = span.lowerBound + span.count * (parts[index] / 2) / parts[index]
            return Split(index: index, key: prefix + [UInt8(bucket >> 8), UInt8(bucket & 0xFF)])
        }
    }

    /// The bytes before the bucket in a hashed key, or nil if the store has no such keys.
    private static func prefix(of store: StoreKind) -> [UInt8]? {
        switch store {
        case .inbox, .retain: []
        case .dist: [KeySchema.distExactArea]
        case .system: nil
        }
    }

    private static func buckets(in bounds: KeyBounds, _ prefix: [UInt8]) -> Range<Int> {
        let start = bucket(of: bounds.start, prefix)
        return start..<max(bounds.end.map { bucket(of: $0, prefix) } ?? bucketCount, start)
    }

    /// The bucket of a boundary. One outside the hashed keys counts as their nearer end.
    private static func bucket(of key: [UInt8], _ prefix: [UInt8]) -> Int {
        guard key.starts(with: prefix) else {
            return KeyOrder.compare(key, prefix) < 0 ? 0 : bucketCount
        }
        let bytes = Array(key.dropFirst(prefix.count).prefix(2)) + [0, 0]
        return Int(bytes[0]) << 8 | Int(bytes[1])
    }
}
