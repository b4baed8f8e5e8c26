/// Latencies in nanoseconds, up to one hour. With three digits, a recorded value is accurate to
/// 0.1 % or to 64 ns, whichever is more. `record` does not allocate.
package struct LatencyHistogram: Sendable {
    private var buckets: LatencyBuckets
    /// The latest value, and how often it was recorded in a row. These are not in `buckets` yet.
    /// Messages that are sent and received together have equal latencies, so this saves most of
    /// the work at saturation.
    private var latest: UInt64 = 0
    private var latestCount: UInt64 = 0

    package init(_ digits: LatencyBuckets.Digits = .three) {
        buckets = LatencyBuckets(digits)
    }

    @inline(__always)
    package mutating func record(_ nanoseconds: UInt64) {
        if nanoseconds != latest {
            flush()
            latest = nanoseconds
        }
        latestCount &+= 1
    }

    private mutating func flush() {
        guard latestCount > 0 else { return }
        buckets.record(latest, count: latestCount)
        latestCount = 0
    }

    /// All recorded values.
    private var flushed: LatencyBuckets {
        var copy = self
        copy.flush()
        return copy.buckets
    }

    package mutating func add(_ other: LatencyHistogram) {
        guard other.count > 0 else { return }
        for bucket in other.flushed.used { buckets.record(bucket.highest, count: bucket.count) }
    }

    package mutating func reset() {
        buckets.reset()
        latestCount = 0
    }

    package var count: Int { Int(buckets.total + latestCount) }
    /// Microseconds.
    package var mean: Double { flushed.mean / 1_000 }
    package var max: Double { Double(flushed.upperBound) / 1_000 }

    /// The latency in microseconds at a percentile between 0 and 100.
    package func value(at percentile: Double) -> Double {
        Double(flushed.nanoseconds(at: percentile)) / 1_000
    }
}

/// Only the buckets that are in use are encoded, as pairs of their highest value and their count.
extension LatencyHistogram: Codable {
    /// No run records as many values, and the sum of many decoded histograms cannot overflow.
    private static let decodedCountMax: UInt64 = 1 << 48

    private enum CodingKeys: String, CodingKey {
        case digits, buckets
    }

    package init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        self.init(try fields.decode(LatencyBuckets.Digits.self, forKey: .digits))
        var pairs = try fields.nestedUnkeyedContainer(forKey: .buckets)
        while !pairs.isAtEnd {
            let nanoseconds = try pairs.decode(UInt64.self)
            let count = try pairs.decode(UInt64.self)
            guard count <= Self.decodedCountMax - buckets.total else {
                throw DecodingError.dataCorruptedError(
                    forKey: .buckets, in: fields, debugDescription: "too many values")
            }
            if count > 0 { buckets.record(nanoseconds, count: count) }
        }
    }

    package func encode(to encoder: any Encoder) throws {
        var fields = encoder.container(keyedBy: CodingKeys.self)
        try fields.encode(buckets.digits, forKey: .digits)
        let pairs = count > 0 ? flushed.used.flatMap { [$0.highest, $0.count] } : []
        try fields.encode(pairs, forKey: .buckets)
    }
}
