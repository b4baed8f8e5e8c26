import PerfReport
import Testing

@Suite struct NumberTextTests {
    @Test(arguments: [
        (0.0, "0"), (1, "1"), (0.012_34, "0.0123"), (1.234, "1.23"), (99.94, "99.9"),
        (99.96, "100"), (1_234.5, "1,235"), (-3.25, "−3.25"), (0.000_000_1, "0"),
        (1e15, "–"), (Double.nan, "–"), (-Double.infinity, "–"), (9.999, "10"),
    ])
    func `numbers have three significant digits`(value: Double, text: String) {
        #expect(NumberText.number(value) == text)
    }

    @Test(arguments: [
        (0.0, "0 µs"), (85.31, "85.3 µs"), (999.4, "999 µs"), (999.6, "1 ms"), (1_234, "1.23 ms"),
        (999_600, "1 s"), (2_500_000, "2.5 s"),
    ])
    func `latency is formatted in a suitable unit`(value: Double, text: String) {
        #expect(NumberText.latency(value) == text)
    }

    @Test(arguments: [
        (0.0, "0%"), (50, "50%"), (99.9, "99.9%"), (99.999_9, "99.9999%"), (100, "max"),
    ])
    func `a percentile is never rounded up to 100`(value: Double, text: String) {
        #expect(NumberText.percentile(value) == text)
    }

    @Test(arguments: [
        (0.0, "0 B"), (1_023, "1,023 B"), (1_023.6, "1 KiB"), (1_536, "1.5 KiB"),
        (10_485_760, "10 MiB"), (5e15, "4,547 TiB"),
    ])
    func `bytes have binary units`(value: Double, text: String) {
        #expect(NumberText.bytes(value) == text)
    }

    @Test func `counts, rates and times are formatted`() {
        #expect(NumberText.count(1_234_567) == "1,234,567" && NumberText.count(-12) == "−12")
        #expect(NumberText.count(.min) == "−9,223,372,036,854,775,808")
        #expect(NumberText.rate(12_345.6) == "12,346/s" && NumberText.rate(0.5) == "0.5/s")
        #expect(NumberText.time(90) == "90 s" && NumberText.time(150) == "2.5 min")
        #expect(NumberText.time(5_400) == "90 min" && NumberText.time(9_000) == "2.5 h")
        #expect(NumberText.short("abcdef", 4) == "abc…" && NumberText.short("abcd", 4) == "abcd")
    }
}
