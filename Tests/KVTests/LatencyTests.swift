import Base
import KV
import Testing

@Suite("Latency measurement")
struct LatencyTests {
    @Test(
        "a duration is counted in the first bucket whose bound is not below it",
        arguments: [
            [0, 0], [62_500, 0], [62_501, 1], [1_000_000, 4], [1_000_001, 5], [16_384_000_000, 18],
            [16_384_000_001, 19], [.max, 19],
        ] as [[UInt64]])
    func bucket(row: [UInt64]) {
        var histogram = LatencyHistogram()
        histogram.record(nanoseconds: row[0], count: 3)
        #expect(histogram.buckets[Int(row[1])] == 3)
        #expect(histogram.count == 3)
        #expect(LatencyHistogram.bounds[4] == 0.001)
    }

    @Test("each entry is timed from its append, and entries of a lost leadership are not timed")
    func commits() {
        var timer = CommitTimer()
        var histogram = LatencyHistogram()
        func advance(last: UInt64, applied: UInt64, milliseconds: UInt64) {
            let now = Instant(nanoseconds: milliseconds * 1_000_000)
            timer.advance(last: last, applied: applied, now: now, into: &histogram)
        }
        timer.reset(last: 10)
        advance(last: 12, applied: 8, milliseconds: 0)
        advance(last: 14, applied: 11, milliseconds: 1)
        advance(last: 14, applied: 13, milliseconds: 4)
        #expect(histogram.count == 3)
        #expect(abs(histogram.seconds - 0.008) < 1e-9)
        timer.reset(last: 20)
        advance(last: 20, applied: 20, milliseconds: 9)
        #expect(histogram.count == 3)
    }
}
