import Histogram

/// Latencies in nanoseconds, in HdrHistogram buckets with three significant digits from 100 ns to
/// one hour. A recorded value is therefore accurate to 0.1 %. `record` does not allocate.
package struct LatencyHistogram: Sendable {
    private var histogram: Histogram<UInt64>
    /// The latest value, and how often it was recorded in a row. These are not in `histogram` yet.
    /// Messages that are sent and received together have equal latencies, so this saves most of
    /// the work at saturation.
    private var latest: UInt64 = 0
    private var latestCount: UInt64 = 0
    private static let nanosecondsMax: UInt64 = 3_600_000_000_000

    package init(_ digits: SignificantDigits = .three) {
        histogram = Histogram<UInt64>(
            lowestDiscernibleValue: 100, highestTrackableValue: Self.nanosecondsMax,
            numberOfSignificantValueDigits: digits)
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
        _ = histogram.record(min(latest, Self.nanosecondsMax), count: latestCount)
        latestCount = 0
    }

    /// All recorded values.
    private var flushed: Histogram<UInt64> {
        var copy = self
        copy.flush()
        return copy.histogram
    }

    package mutating func add(_ other: LatencyHistogram) {
        guard other.count > 0 else { return }
        for bucket in other.flushed.recordedValues() {
            _ = histogram.record(min(bucket.value, Self.nanosecondsMax), count: bucket.count)
        }
    }

    package mutating func reset() {
        histogram.reset()
        latestCount = 0
    }

    package var count: Int { Int(histogram.totalCount + latestCount) }
    /// Microseconds.
    package var mean: Double { count > 0 ? flushed.mean / 1_000 : 0 }
    package var max: Double { count > 0 ? Double(flushed.max) / 1_000 : 0 }

    /// The latency in microseconds at a percentile between 0 and 100.
    package func value(at percentile: Double) -> Double {
        count > 0 ? Double(flushed.valueAtPercentile(percentile)) / 1_000 : 0
    }
}

/// Only the buckets that are in use are encoded, as pairs of nanoseconds and count.
extension LatencyHistogram: Codable {
    /// No run records as many values, and the sum of many decoded histograms cannot overflow.
    private static let decodedCountMax: UInt64 = 1 << 48

    private enum CodingKeys: String, CodingKey {
        case digits, buckets
    }

    package init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        self.init(try fields.decode(SignificantDigits.self, forKey: .digits))
        var buckets = try fields.nestedUnkeyedContainer(forKey: .buckets)
        while !buckets.isAtEnd {
            let nanoseconds = try buckets.decode(UInt64.self)
            let count = try buckets.decode(UInt64.self)
            guard count <= Self.decodedCountMax - histogram.totalCount else {
                throw DecodingError.dataCorruptedError(
                    forKey: .buckets, in: fields, debugDescription: "too many values")
            }
            _ = histogram.record(min(nanoseconds, Self.nanosecondsMax), count: count)
        }
    }

    package func encode(to encoder: any Encoder) throws {
        var fields = encoder.container(keyedBy: CodingKeys.self)
        try fields.encode(histogram.numberOfSignificantValueDigits, forKey: .digits)
        let buckets = count > 0 ? flushed.recordedValues().flatMap { [$0.value, $0.count] } : []
        try fields.encode(buckets, forKey: .buckets)
    }
}
