/// Counts durations in buckets whose upper bounds double from 62.5 µs to 16.384 s.
///
/// A plain value of fixed size. Recording takes a constant time and allocates nothing.
@usableFromInline
package struct LatencyHistogram: Equatable, Sendable {
    /// The number of buckets. The last one has no upper bound.
    @inlinable package static var bucketCount: Int { 20 }
    /// The upper bound of the first bucket, in nanoseconds.
    @inlinable static var firstBound: UInt64 { 62_500 }

    @usableFromInline var counts = InlineArray<20, UInt64>(repeating: 0)
    /// The sum of all durations. In nanoseconds, a busy node's sum could overflow within hours.
    @usableFromInline package var seconds = 0.0

    package init() {}

    /// Fails unless there is one count for each bucket.
    package init?(buckets: [UInt64], seconds: Double) {
        guard buckets.count == Self.bucketCount, seconds.isFinite else { return nil }
        for (index, count) in buckets.enumerated() { counts[index] = count }
        self.seconds = seconds
    }

    /// The inclusive upper bounds of all buckets but the last, in seconds.
    package static let bounds = (0..<bucketCount - 1).map { Double(firstBound << $0) / 1e9 }

    /// The number of durations in each bucket; not cumulative.
    package var buckets: [UInt64] { counts.indices.map { counts[$0] } }

    package var count: UInt64 { buckets.reduce(0, &+) }

    @inlinable @inline(__always)
    package mutating func record(nanoseconds: UInt64, count: UInt64 = 1) {
        let steps = (max(nanoseconds, 1) &- 1) / Self.firstBound
        counts[min(64 &- steps.leadingZeroBitCount, Self.bucketCount &- 1)] &+= count
        seconds += Double(nanoseconds) * 1e-9 * Double(count)
    }

    package mutating func merge(_ other: LatencyHistogram) {
        for index in counts.indices { counts[index] &+= other.counts[index] }
        seconds += other.seconds
    }

    @usableFromInline
    package static func == (left: Self, right: Self) -> Bool {
        left.buckets == right.buckets && left.seconds == right.seconds
    }
}
