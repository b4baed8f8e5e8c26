import Base
import FoundationEssentials
import MQTT
import PerfLoad
import PerfReport
import Testing

extension Scenario {
    static let (devices, alarm, backend) = (0, 1, 2)

    /// Ten devices with one kind of message, a backend, and the stages steady, storm and steady.
    static func sample(_ thresholds: [Threshold] = []) -> Scenario {
        var scenario = Scenario()
        scenario.groups = ["devices", "devices.alarm", "backend"].map {
            ClientGroup(name: $0, count: 10, clientID: TextPattern("c%i"))
        }
        scenario.groups[alarm].owner = devices
        scenario.groups[alarm].publishing = PublishPlan(
            topic: TextPattern("alarms/%i"), qos: .atLeastOnce, streams: 10)
        scenario.stages = ["steady", "storm", "steady"].map { name in
            var stage = Stage()
            stage.name = name
            return stage
        }
        scenario.stages[0].rates = [alarm: 100]
        scenario.thresholds = thresholds
        return scenario
    }
}

@Suite("Results and thresholds by stage")
struct StageTests {
    private static let second: UInt64 = 1_000_000_000
    private static let millisecond: UInt64 = 1_000_000

    /// Each stage lasts a second. Ten alarms are due in each. They take `latency` milliseconds, but
    /// those of the storm arrive in the next stage. One of four connects in the storm is refused.
    private func results(latency: UInt64 = 2) -> ScenarioResults {
        var tallies = StageTallies(stages: 4, groups: 3)
        var results = ScenarioResults(.sample())
        func deliver(due: UInt64, after delay: UInt64) {
            for _ in 0..<10 {
                tallies.recordAcknowledgement(to: Scenario.alarm, due: due, now: due + delay)
                tallies.recordDelivery(to: Scenario.alarm, due: due, now: due + delay)
                tallies.recordDelivery(to: Scenario.backend, due: due, now: due + delay)
            }
        }
        for stage in 0..<3 {
            let start = UInt64(stage + 1) * Self.second
            tallies.begin(stage, at: start)
            results.stages[stage].startSeconds = Double(stage)
            results.stages[stage].seconds = 1
            tallies.countSent(10, by: Scenario.alarm)
            if stage == 2 { deliver(due: start - Self.second, after: Self.second) }
            guard stage == 1 else {
                deliver(due: start, after: latency * Self.millisecond)
                continue
            }
            for count in [GroupTally.Count.connects, .connects, .connects, .failedConnects] {
                tallies.count(count, of: Scenario.devices)
            }
            tallies.count(.refusedLogins, of: Scenario.devices)
            tallies.recordConnack(to: Scenario.devices, sent: start, now: start + Self.second / 2)
        }
        results.add(tallies.tallies)
        for stage in tallies.tallies {
            for group in stage.indices {
                for count in GroupTally.Count.allCases {
                    results.groups[group][count] += stage[group][count]
                }
            }
        }
        return results
    }

    private func end(_ results: ScenarioResults, _ thresholds: [Threshold] = []) -> RunEnd {
        var end = RunEnd()
        results.write(into: &end, thresholds: thresholds)
        return end
    }

    private func check(
        _ metric: Threshold.Metric, of group: Int?, during stage: String?,
        in results: ScenarioResults? = nil
    ) throws -> RunCheck {
        let threshold = Threshold("", group: group, stage: stage, metric, .atLeast, 0)
        return try #require(end(results ?? self.results(), [threshold]).checks?.first)
    }

    private func milliseconds(
        _ time: GroupTally.Time, of group: Int?, during stage: String?,
        in results: ScenarioResults? = nil
    ) throws -> Double {
        let check = try check(.time(time, percentile: 100), of: group, during: stage, in: results)
        return try #require(check.microseconds) / 1_000
    }

    @Test("a late delivery counts in the latency of the stage in which it was due")
    func latencyByDueTime() throws {
        #expect(try milliseconds(.latency, of: Scenario.backend, during: "steady") < 2.1)
        #expect(try milliseconds(.latency, of: Scenario.backend, during: "storm") > 990)
        #expect(try milliseconds(.latency, of: nil, during: nil) > 990)
        #expect(try milliseconds(.ack, of: Scenario.devices, during: "steady") < 2.1)
        #expect(try abs(milliseconds(.connack, of: Scenario.devices, during: "storm") - 500) < 5)
        let none = try check(.time(.connack, percentile: 99), of: nil, during: "steady")
        #expect(none.found == "not measured" && !none.passed)
    }

    @Test("a rate counts what happened in the stages of its name")
    func rates() throws {
        let rate = Threshold.Metric.count(.received, .perSecond)
        #expect(try check(rate, of: Scenario.backend, during: "storm").found == "0/s")
        #expect(try check(rate, of: Scenario.backend, during: "steady").found == "15/s")
        #expect(try check(rate, of: Scenario.backend, during: nil).found == "10/s")
        #expect(try check(rate, of: nil, during: "drain").found == "not measured")
    }

    @Test("a percentage names its count and its whole")
    func percentages() throws {
        let failed = Threshold.Metric.count(.failedConnects, .percent)
        #expect(try check(failed, of: nil, during: "storm").found == "25 % (1 of 4)")
        var results = results()
        results.groups[Scenario.backend][.dropped] = 10
        let dropped = try check(.count(.dropped, .percent), of: nil, during: nil, in: results)
        #expect(dropped.found == "25 % (10 of 40)")
    }

    @Test("a group includes the publishes of its kinds, and no delivery counts twice")
    func kinds() throws {
        let groups = try #require(end(results()).groups)
        #expect(groups.map { $0.counts["sent"] } == [30, 30, 0])
        #expect(groups.map { $0.counts["received"] } == [0, 30, 30])
        for count in [GroupTally.Count.sent, .acknowledged, .received] {
            #expect(try check(.count(count, .total), of: nil, during: nil).found == "30")
        }
    }

    @Test("a threshold for a stage replaces the implied one only in that stage")
    func impliedByStage() {
        func failures(allowedDuring stage: String) -> [String]? {
            let allowed = Threshold(
                "", group: Scenario.devices, stage: stage, .count(.refusedLogins, .total), .below, 5
            )
            return end(results(), [allowed]).checks?.filter { !$0.passed }.map(\.condition)
        }
        #expect(failures(allowedDuring: "storm") == [])
        #expect(failures(allowedDuring: "steady") == ["devices.refusedLogins == 0"])
    }

    @Test("the decoded results of two generators are judged as one")
    func merging() throws {
        var merged = results()
        merged.add(
            try JSONDecoder().decode(
                ScenarioResults.self, from: JSONEncoder().encode(results(latency: 80))))
        #expect(try milliseconds(.latency, of: nil, during: "steady", in: merged) > 79)
        let rate = try check(.count(.sent, .perSecond), of: nil, during: "storm", in: merged)
        #expect(rate.found == "20/s")
    }

    @Test("a saturated generator is blamed only for a failure in its stage")
    func generatorBound() {
        var results = results()
        results.stages[1].generatorLoad = 1
        func isBound(failingDuring stage: String?) -> Bool {
            let thresholds = [
                Threshold("", group: nil, stage: stage, .time(.ack, percentile: 99), .below, 1),
                Threshold("", group: nil, .count(.refusedLogins, .total), .atLeast, 0),
            ]
            return end(results, thresholds).isGeneratorBound == true
        }
        #expect(isBound(failingDuring: "storm") && isBound(failingDuring: nil))
        #expect(!isBound(failingDuring: "steady"))
    }

    @Test("the generator's load is that of its busiest thread")
    func generatorLoad() {
        var load = GeneratorLoad(at: .zero, ["1": 5, "2": 7])
        #expect(load.take(at: .zero + .seconds(2), ["1": 5.5, "2": 8.5]) == 0.75)
        #expect(load.take(at: .zero + .milliseconds(2_100), ["1": 5.6, "2": 8.5]) == 0)
    }

    @Test("a generator that publishes late is the limit, even if it is mostly idle")
    func lateGenerator() {
        let limit = Threshold(
            "ack.p99 < 50ms", group: nil, .time(.ack, percentile: 99), .below, 50_000)
        for (lateness, isLimit) in [(UInt64(20), false), (30, true)] {
            var tallies = StageTallies(stages: 4, groups: 3)
            tallies.countSent(1, by: Scenario.alarm)
            tallies.recordLateness(of: Scenario.alarm, due: 0, now: lateness * Self.millisecond)
            tallies.recordAcknowledgement(to: Scenario.alarm, due: 0, now: 60 * Self.millisecond)
            var results = ScenarioResults(.sample())
            results.stages[0].startSeconds = 0
            results.add(tallies.tallies)
            var end = RunEnd()
            results.write(into: &end, thresholds: [limit])
            #expect((end.isGeneratorBound == true) == isLimit)
        }
    }
}
