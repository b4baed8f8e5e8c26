import Foundation
import PerfLoad
import Testing

@Suite("The latency histogram")
struct LatencyHistogramTests {
    /// The form of a histogram in a shard's ledger.
    private struct Saved: Codable, Equatable {
        var digits = 3
        var buckets: [UInt64]
    }

    /// The latencies of two shards, in the form that 0.9.0 saves.
    private static let shards: [[UInt64]] = [
        [
            1215, 40, 1727, 40, 2111, 2, 2815, 40, 3007, 1, 3455, 40, 4799, 7, 5503, 1, 10495, 7,
            14143, 2, 36287, 40, 44415, 1, 80703, 40, 248_959, 1, 384_511, 1, 547_839, 1, 796_671,
            2, 1_306_623, 1, 2_807_807, 1, 5_214_207, 1, 5_562_367, 40, 5_971_967, 2, 6_864_895, 1,
            14_327_807, 7, 56_492_031, 2, 80_740_351, 40, 116_588_543, 1, 139_329_535, 40,
            226_754_559, 1, 277_872_639, 40, 388_759_551, 1, 640_155_647, 40, 774_897_663, 2,
            6_232_735_743, 2, 13_992_198_143, 40, 24_612_175_871, 2, 27_799_846_911, 1,
            29_444_014_079, 1, 948_650_901_503, 40, 1_830_729_809_919, 1,
        ],
        [
            383, 7, 447, 40, 575, 1, 2175, 1, 2303, 1, 3391, 40, 5375, 7, 10303, 1, 21119, 2, 25535,
            1, 66047, 1, 302_847, 1, 795_647, 1, 1_311_743, 40, 2_654_207, 7, 2_762_751, 7,
            8_060_927, 1, 11_657_215, 40, 19_333_119, 1, 20_135_935, 2, 46_071_807, 1, 48_332_799,
            1, 70_189_055, 40, 145_752_063, 1, 333_447_167, 7, 437_256_191, 1, 696_778_751, 1,
            698_875_903, 2, 2_124_414_975, 7, 2_541_748_223, 40, 2_898_264_063, 2, 3_665_821_695, 2,
            9_932_111_871, 2, 138_110_042_111, 2, 438_086_664_191, 40, 976_568_188_927, 40,
            1_005_559_218_175, 1, 1_023_275_958_271, 40, 1_195_074_650_111, 1, 2_699_386_945_535, 7,
        ],
    ]
    /// The percentiles that 0.9.0 reported for `shards`, in nanoseconds.
    private static let percentiles: [(Double, Double)] = [
        (0, 383), (10, 1_727), (20, 3_391), (40, 1_311_743), (50, 11_657_215), (60, 139_329_535),
        (75, 2_541_748_223), (85, 438_086_664_191), (90, 948_650_901_503),
        (95.625, 1_023_275_958_271), (99.21875, 1_830_729_809_919), (99.375, 2_699_386_945_535),
        (100, 2_699_386_945_535),
    ]

    private func load(_ saved: Saved) throws -> LatencyHistogram {
        try JSONDecoder().decode(LatencyHistogram.self, from: JSONEncoder().encode(saved))
    }

    private func save(_ histogram: LatencyHistogram) throws -> Saved {
        try JSONDecoder().decode(Saved.self, from: JSONEncoder().encode(histogram))
    }

    @Test("saved shards merge to the figures that 0.9.0 reported")
    func recordedFigures() throws {
        var merged = LatencyHistogram()
        for shard in Self.shards { merged.add(try load(Saved(buckets: shard))) }
        #expect(merged.count == 1013)
        #expect(merged.mean == 157_457_721.21388352)
        #expect(merged.max == 2_699_386_945.535)
        for (percentile, nanoseconds) in Self.percentiles {
            #expect(merged.value(at: percentile) == nanoseconds / 1_000, "at \(percentile)")
        }
    }

    @Test("a loaded histogram is saved unchanged", arguments: shards)
    func roundTrip(buckets: [UInt64]) throws {
        #expect(try save(load(Saved(buckets: buckets))) == Saved(buckets: buckets))
    }

    @Test("a bucket is saved as its highest value, and all beyond an hour share the last bucket")
    func bucketBounds() throws {
        var histogram = LatencyHistogram(.two)
        let values: [UInt64] = [0, 63, 64, 16_383, 16_384, 3_600_000_000_000, .max]
        for value in values { histogram.record(value) }
        let buckets: [UInt64] = [63, 2, 127, 1, 16_383, 1, 16_511, 1, 3_607_772_528_639, 2]
        #expect(try save(histogram) == Saved(digits: 2, buckets: buckets))
    }

    @Test("percentiles stay between the smallest and the largest recorded value")
    func extremes() {
        var histogram = LatencyHistogram(.two)
        histogram.record(1_000)
        histogram.record(1_000_000)
        #expect([0, 50, 99, 100].map(histogram.value) == [1, 1.023, 1_000, 1_000])
        #expect(histogram.max == 1_003.519)
    }

    @Test("a histogram reports zero after a reset")
    func reset() throws {
        var histogram = try load(Saved(buckets: Self.shards[0]))
        histogram.record(5)
        histogram.reset()
        #expect(histogram.count == 0)
        #expect([histogram.mean, histogram.max, histogram.value(at: 50)] == [0, 0, 0])
        #expect(try save(histogram) == Saved(buckets: []))
    }

    @Test("unknown digits, a bucket without a count, and an impossible count are refused")
    func damaged() {
        let cases = [
            Saved(digits: 9, buckets: []), Saved(buckets: [63]), Saved(buckets: [63, .max]),
        ]
        for saved in cases { #expect(throws: DecodingError.self) { try load(saved) } }
    }
}
