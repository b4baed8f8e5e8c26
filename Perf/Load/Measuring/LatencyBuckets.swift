/// Counts of latencies from 0 to one hour, in buckets whose width grows with the value. A longer
/// latency counts as one hour. `record` does not allocate.
///
/// The buckets of the first two rows are 64 ns wide. Each further row covers twice the range of the
/// row before it, with buckets of twice the width. With three digits, a row has 1,024 buckets:
///
///     row      0          1            2             3
///     from     0 ns       65,536 ns    131,072 ns    262,144 ns   ...
///     width    64 ns      64 ns        128 ns        256 ns
///
/// Saved runs name a bucket by its highest value, so this layout must not change.
package struct LatencyBuckets: Sendable {
    /// The decimal digits to which a value is accurate, unless its bucket has the smallest width.
    package enum Digits: Int, Codable, Sendable {
        case two = 2
        case three = 3

        /// A row has `1 << rowBits` buckets: the first power of two above 100, or above 1,000.
        fileprivate var rowBits: Int {
            switch self {
            case .two: 7
            case .three: 10
            }
        }
    }

    /// A bucket that is in use.
    struct Bucket {
        /// Nanoseconds.
        let lowest: UInt64
        let width: UInt64
        let count: UInt64

        var middle: UInt64 { lowest + width / 2 }
        var highest: UInt64 { lowest + width - 1 }
    }

    private static let nanosecondsMax: UInt64 = 3_600_000_000_000
    /// The narrowest bucket has 64 ns: the largest power of two that resolves 100 ns.
    private static let widthBitsMin = 6

    let digits: Digits
    private var counts: [UInt64] = []
    /// The sum of `counts`.
    private(set) var total: UInt64 = 0
    /// The extremes of the recorded values, in nanoseconds. Meaningless while `total` is 0.
    private var smallest = UInt64.max
    private var largest: UInt64 = 0

    init(_ digits: Digits) {
        self.digits = digits
        counts = Array(repeating: 0, count: index(of: Self.nanosecondsMax) + 1)
    }

    /// `count` must be positive.
    mutating func record(_ nanoseconds: UInt64, count: UInt64) {
        let value = min(nanoseconds, Self.nanosecondsMax)
        counts[index(of: value)] += count
        total += count
        smallest = min(smallest, value)
        largest = max(largest, value)
    }

    mutating func reset() {
        for index in counts.indices { counts[index] = 0 }
        total = 0
        smallest = .max
        largest = 0
    }

    /// In ascending order.
    var used: [Bucket] { counts.indices.filter { counts[$0] > 0 }.map(bucket) }

    /// In nanoseconds. Each value counts as the middle of its bucket.
    var mean: Double {
        guard total > 0 else { return 0 }
        return used.reduce(0) { $0 + Double($1.middle) * Double($1.count) } / Double(total)
    }

    /// The highest value of the last bucket in use, in nanoseconds, or 0 if all values are 0.
    var upperBound: UInt64 { largest > 0 ? bucket(at: index(of: largest)).highest : 0 }

    /// The highest value of the bucket that holds a percentile, but at most the largest recorded
    /// value. Percentile 0 is the smallest recorded value, or 0 if that is in the first bucket.
    func nanoseconds(at percentile: Double) -> UInt64 {
        guard total > 0, percentile < 100 else { return largest }
        guard percentile > 0 else { return counts[0] > 0 ? 0 : smallest }
        // Without `nextDown`, a rounding error could move an exact rank to the next value.
        let rank = max(1, UInt64((percentile.nextDown * Double(total) / 100).rounded(.up)))
        var seen: UInt64 = 0
        for index in counts.indices {
            seen += counts[index]
            if seen >= rank { return min(bucket(at: index).highest, largest) }
        }
        return largest
    }

    private func index(of value: UInt64) -> Int {
        let valueBits = UInt64.bitWidth - value.leadingZeroBitCount
        let doublings = max(0, valueBits - 1 - digits.rowBits - Self.widthBitsMin)
        return (doublings << digits.rowBits) + Int(value >> (Self.widthBitsMin + doublings))
    }

    private func bucket(at index: Int) -> Bucket {
        let doublings = max(0, (index >> digits.rowBits) - 1)
        let width = UInt64(1) << (Self.widthBitsMin + doublings)
        let widthsBelow = UInt64(index - (doublings << digits.rowBits))
        return Bucket(lowest: widthsBelow * width, width: width, count: counts[index])
    }
}
