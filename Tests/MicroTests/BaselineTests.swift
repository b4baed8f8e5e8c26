import Testing
import apus_bench

@Suite("Micro-benchmark ceilings")
struct BaselineTests {
    private static let ceiling = Cost(
        instructions: 1_000, mallocs: 2, bytes: 200, retains: 4, releases: 5)

    private static func measured(_ change: (inout Cost) -> Void) -> Cost {
        var cost = ceiling
        change(&cost)
        return cost
    }

    @Test("a cost at or slightly above its ceiling passes")
    func holds() {
        let baseline = Baseline([("a", Self.ceiling)])
        #expect(baseline.exceeded(by: Self.ceiling, of: "a") == [])
        let near = Self.measured {
            $0.instructions = 1_029
            $0.mallocs = 2.02
            $0.bytes = 205
            $0.retains = 4.05
            $0.releases = 5.05
        }
        #expect(baseline.exceeded(by: near, of: "a") == [])
        #expect(!baseline.isTooLoose(to: near, of: "a"))
    }

    @Test(
        "each counter above its ceiling is reported separately",
        arguments: [
            (measured { $0.instructions = 1_040 }, "instructions"),
            (measured { $0.mallocs = 2.1 }, "mallocs"),
            (measured { $0.bytes = 220 }, "bytes"),
            (measured { $0.retains = 5 }, "retains"),
            (measured { $0.releases = 6 }, "releases"),
        ])
    func finds(cost: Cost, what: String) throws {
        let baseline = Baseline([("a", Self.ceiling)])
        let findings = baseline.exceeded(by: cost, of: "a")
        #expect(findings.count == 1)
        #expect(try #require(findings.first).contains(what))
    }

    @Test("a single retain or allocation exceeds a ceiling of zero")
    func findsTheFirst() {
        let none = Cost(instructions: 30, mallocs: 0, bytes: 0, retains: 0, releases: 0)
        let baseline = Baseline([("a", none)])
        var cost = none
        cost.retains = 1
        cost.releases = 1
        #expect(baseline.exceeded(by: cost, of: "a").count == 2)
        cost = none
        cost.mallocs = 0.05
        #expect(baseline.exceeded(by: cost, of: "a").count == 1)
    }

    @Test("a missing instruction count, or a missing ceiling for one, fails the check")
    func needsInstructions() {
        let plain = Self.measured { $0.instructions = nil }
        #expect(Baseline([("a", Self.ceiling)]).exceeded(by: plain, of: "a").count == 1)
        #expect(Baseline([("a", plain)]).exceeded(by: Self.ceiling, of: "a").count == 1)
    }

    @Test("a scenario without an instruction ceiling is held to its other ceilings")
    func holdsWithoutInstructions() {
        var plain = Self.measured { $0.instructions = nil }
        let baseline = Baseline([("a", plain)])
        #expect(baseline.exceeded(by: plain, of: "a") == [])
        plain.mallocs = 3
        #expect(baseline.exceeded(by: plain, of: "a").count == 1)
    }

    @Test("a counter that is zero in every scenario fails the check")
    func findsSilentCounter() {
        let silent = Self.measured { $0.retains = 0 }
        let findings = Check.findings(Baseline([("a", Self.ceiling)]), [("a", silent)])
        #expect(findings.above == ["this build does not count retains"])
    }

    @Test("a ceiling that is far too high is reported but does not fail the check")
    func namesGenerous() {
        let better = Self.measured { $0.instructions = 500 }
        let findings = Check.findings(Baseline([("a", Self.ceiling)]), [("a", better)])
        #expect(findings.above == [])
        #expect(findings.generous == ["a"])
    }

    @Test("a scenario without a ceiling, and a ceiling without a scenario, both fail the check")
    func findsLost() {
        let findings = Check.findings(Baseline([("a", Self.ceiling)]), [("b", Self.ceiling)])
        #expect(findings.above.count == 2)
    }

    @Test("the baseline table round-trips through text")
    func readsBack() {
        let other = Cost(instructions: nil, mallocs: 0.125, bytes: 8, retains: 0, releases: 0.5)
        let rows = [("worker-qos0", Self.ceiling), ("ring", other)]
        let (baseline, faults) = Baseline.read(Baseline.text(rows, heading: "two\nlines"))
        #expect(faults == [])
        #expect(baseline == Baseline(rows))
    }

    @Test(
        "a malformed baseline line is reported",
        arguments: [
            "a 1 2 3 4", "a 1 2 3 4 5 6", "a x - 3 4 5", "a x 2 3 4 5", "a 1 nan 3 4 5",
            "a 1 2 3 4 5\na 1 2 3 4 5",
        ])
    func refuses(text: String) {
        #expect(!Baseline.read(text).faults.isEmpty)
    }
}
