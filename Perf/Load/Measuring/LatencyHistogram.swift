import Histogram

/// Latencies in nanoseconds, in HdrHistogram buckets with three significant digits from 100 ns to
/// one hour. A recorded value is therefore accurate to 0.1 %. `record` does not allocate.
package struct LatencyHistogram: Sendable {
    private var histogram: Histogram<UInt64>
    private static let nanosecondsMax: UInt64 = 3_600_000_000_000

    package init(_ digits: SignificantDigits = .three) {
        histogram = Histogram<UInt64>(
            lowestDiscernibleValue: 100, highestTrackableValue: Self.nanosecondsMax,
            numberOfSignificantValueDigits: digits)
    }

    package mutating func record(_ nanoseconds: UInt64) {
        _ = histogram.record(min(nanoseconds, Self.nanosecondsMax))
    }

    package mutating func add(_ other: LatencyHistogram) {
        guard other.count > 0 else { return }
        histogram.add(other.histogram)
    }

    package mutating func reset() { histogram.reset() }

    package var count: Int { Int(histogram.totalCount) }
    /// Microseconds.
    package var mean: Double { count > 0 ? histogram.mean / 1_000 : 0 }
    package var max: Double { count > 0 ? Double(histogram.max) / 1_000 : 0 }

    /// The latency in microseconds at a percentile between 0 and 100.
    package func value(at percentile: Double) -> Double {
        count > 0 ? Double(histogram.valueAtPercentile(percentile)) / 1_000 : 0
    }
}
