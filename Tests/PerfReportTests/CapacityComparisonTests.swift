import PerfReport
import Testing

@Suite struct CapacityComparisonTests {
    /// The last run of a search. It has failed, at a rate above the one that held.
    private static func search(
        _ broker: String, held: Double?, limit: RunCapacity.Limit = .broker
    ) -> RunRecord {
        let failed = (held ?? 10) * 1.05
        var run = RatioTableTests.run(broker, failed, 8)
        (run.head.offeredPerSecond, run.head.rateScale) = (failed, 2)
        run.end?.checks = [RunCheck("backend.latency.p99 < 5ms", found: "9 ms", passed: false)]
        run.end?.capacity = RunCapacity(limit: limit, held: held, failed: failed, trials: [])
        return run
    }

    private let runs = [search("a", held: 1_000), search("b", held: 1_500)]

    @Test func `searches are compared by their capacity, and not by their last trials`() {
        #expect(RatioTable(runs).blocks.first?.rows.map(\.metric.title) == ["capacity"])
        #expect(
            Verdict(runs).entries.map(\.text) == [
                "Baseline. The capacity is 1,000 messages per second.",
                "Relative to a: perhaps 1.5 times the capacity. That is uncertain after 1 round. "
                    + "The capacity is 1,500 messages per second.",
            ])
        #expect(Verdict(runs).entries.map(\.isCorrect) == [true, true])
    }

    @Test func `the report states the ratio of the capacities`() {
        #expect(ReportPage(runs: runs).html().contains("1.5 times the capacity"))
    }

    @Test(arguments: [RunCapacity.Limit.generator, .maximum, .unknown])
    func `a lower bound in one round leaves no ratio`(limit: RunCapacity.Limit) {
        let runs = runs + [Self.search("b", held: 1_700, limit: limit), runs[0]]
        #expect(!RatioTable(runs).text().contains("ratio"))
        #expect(
            Verdict(runs).entries[1].text == "The capacity is at least 1,600 messages per second.")
    }

    @Test func `a broker that held no rate has failed`() {
        let entry = Verdict([runs[0], Self.search("b", held: nil)]).entries[1]
        #expect(!entry.isCorrect && entry.text.hasPrefix("No rate held"))
    }
}
