import PerfLoad
import PerfReport
import Testing

@Suite("The search for a scenario's capacity")
struct CapacityTests {
    private static let limit = Threshold(
        "latency.p99 < 50ms", group: nil, .time(.latency, percentile: 99), .below, 50_000)

    /// Searches from 100 messages per second. `change` turns a run that holds into the real one.
    private func records(
        _ scenario: Scenario = .sample([limit]), rateMax: Double = 1e6, attempts: Int = 1,
        _ change: (Double, inout RunEnd) -> Void
    ) throws -> [RunRecord] {
        var search = try CapacitySearch(scenario, rateMax: rateMax, attempts: attempts)
        var records: [RunRecord] = []
        while let (rate, scale, scaled) = search.next {
            #expect(abs(scaled.peakRate - rate) < 1e-6)
            var end = RunEnd()
            end.sent = 1_000
            end.groups = []
            end.checks = [RunCheck("latency.p99 < 50ms", found: "1.0 ms", passed: true)]
            end.checks?[0].microseconds = 1_000
            end.checks?[0].limitMicroseconds = 50_000
            change(rate, &end)
            search.judge(&end)
            var record = RunRecord(head: RunHead())
            record.head.scenario = "run"
            record.head.offeredPerSecond = rate
            record.head.rateScale = scale
            record.end = end
            records.append(record)
        }
        return records
    }

    private func verdict(_ records: [RunRecord]) throws -> RunCapacity {
        #expect(records.dropLast().allSatisfy { $0.end?.capacity == nil })
        return try #require(records.last?.end?.capacity)
    }

    private func page(_ records: [RunRecord]) throws -> String {
        let text = try records.map { try $0.text() }.joined()
        return ReportPage(runs: try RunRecordReader.read(text, file: "runs")).html()
    }

    @Test(
        "it finds the highest rate that holds, above or below the file's", arguments: [9.0, 7_300])
    func finds(limit: Double) throws {
        let records = try records { rate, end in end.checks?[0].passed = rate <= limit }
        let found = try #require(try verdict(records).perSecond)
        #expect((limit * 0.95...limit).contains(found))
        let page = try page(records)
        #expect(page.contains("The capacity is \(NumberText.number(found)) messages per second"))
        #expect(page.contains("marks the capacity") && page.contains("2 runs"))
    }

    @Test("it gives no figure if the generator was the limit")
    func generator() throws {
        let records = try records { rate, end in
            end.checks?[0].passed = rate <= 500
            end.isGeneratorBound = rate > 500
        }
        let capacity = try verdict(records)
        #expect(capacity.limit == .generator && capacity.perSecond == nil && !capacity.hasSucceeded)
        let page = try page(records)
        #expect(page.contains("The generator was the limit") && !page.contains("The capacity is"))
    }

    @Test("a generator that is saturated only far above the broker's limit does not matter")
    func overshoot() throws {
        let records = try records { rate, end in
            end.checks?[0].passed = rate <= 500
            end.isGeneratorBound = rate > 700
        }
        #expect(try verdict(records).perSecond == 500)
    }

    @Test("a rate that holds in its second attempt has held")
    func attempts() throws {
        var tried: Set<Double> = []
        let records = try records(rateMax: 400, attempts: 2) { rate, end in
            end.checks?[0].passed = !tried.insert(rate).inserted
        }
        #expect(records.map(\.head.offeredPerSecond) == [100, 100, 200, 200, 400, 400])
        #expect(try verdict(records).summary.hasPrefix("The capacity is at least 400 "))
    }

    @Test("it gives up soon if no rate holds, and at once if the scenario cannot run")
    func hopeless() throws {
        let failing = try verdict(records { _, end in end.checks?[0].passed = false })
        #expect(failing.trials.count == 6 && failing.summary.hasPrefix("No rate held"))
        let refused = try verdict(
            records { _, end in
                end.checks?[0].passed = false
                end.endedEarly = "the broker refused logins of devices"
            })
        #expect(refused.trials.count == 1 && refused.limit == .unknown)
    }

    @Test("a rate fails if the broker drops QoS 0 messages or slows the publishers down")
    func implied() throws {
        let dropping = try records { rate, end in
            let counts = ["dropped": rate > 200 ? 1 : 0]
            end.groups = [RunGroup(name: "backend", counts: counts, latency: nil)]
        }
        #expect(try verdict(dropping).perSecond == 200)
        let slowing = try records(.sample()) { rate, end in
            let late = RunGroup(
                name: "devices", counts: ["sent": rate > 400 ? 51 : 50], latency: nil)
            end.stages = [
                RunStage(
                    name: "drain", startSeconds: 3, seconds: 1, generatorLoad: 0, groups: [late])
            ]
        }
        #expect(try verdict(slowing).perSecond == 400)
    }

    @Test("a rate fails if deliveries queue up, although a threshold limits one kind's latency")
    func queueing() throws {
        let kind = Threshold(
            "devices.alarm.latency.p99 < 50ms", group: Scenario.alarm,
            .time(.latency, percentile: 99), .below, 50_000)
        let records = try records(.sample([kind])) { rate, end in
            end.received = 1_000
            let late = RunGroup(
                name: "backend", counts: ["received": rate > 400 ? 51 : 50], latency: nil)
            end.stages = [
                RunStage(
                    name: "drain", startSeconds: 3, seconds: 1, generatorLoad: 0, groups: [late])
            ]
        }
        #expect(try verdict(records).perSecond == 400)
    }

    /// A warm-up, the peak and a pause, of ten seconds each.
    private var spike: Scenario {
        var scenario = Scenario.sample([Self.limit])
        for (stage, rate) in [10.0, 100, 0].enumerated() {
            scenario.stages[stage].rates = [Scenario.alarm: rate]
            scenario.stages[stage].duration = .seconds(10)
        }
        return scenario
    }

    /// Searches up to 800 messages per second, while the group does at most 200 at the peak.
    private func limited(
        _ scenario: Scenario, _ group: String = "backend", due: String = RunStage.deliveriesDue,
        done: String = "received", latency: LatencySummary? = nil
    ) throws -> [RunRecord] {
        try records(scenario, rateMax: 800) { rate, end in
            let counts = [due: Int(rate * 10), done: Int(min(rate, 200) * 10)]
            let peak = RunGroup(name: group, counts: counts, latency: latency)
            end.stages = (0...3).map { stage in
                RunStage(
                    name: "", startSeconds: Double(stage * 10), seconds: 10, generatorLoad: 0,
                    groups: stage == 1 ? [peak] : [])
            }
        }
    }

    @Test("a rate fails if a backlog grows at the peak, whatever the thresholds and later stages")
    func backlogAtPeak() throws {
        let queueing = try limited(spike)
        let slowing = try limited(
            spike, "devices.alarm", due: RunStage.publishesDue, done: "acknowledged")
        for records in [queueing, slowing] {
            let found = try #require(try verdict(records).perSecond)
            #expect((200...211).contains(found))
        }
        #expect(queueing.first?.end?.receivedPerSecond == 100)
    }

    @Test("a backlog that the scenario asks for does not limit the capacity")
    func intendedBacklog() throws {
        var (stalled, away, offline, slow) = (spike, spike, spike, spike)
        stalled.stages[0].actions = [(.stall, Scenario.backend)]
        away.stages[0].actions = [(.drop, Scenario.backend)]
        away.stages[0].undoAfter = .seconds(25)
        offline.stages[2].actions = [(.connect, Scenario.backend)]
        slow.thresholds = [
            Threshold("", group: Scenario.backend, .count(.received, .total), .atLeast, 0)
        ]
        for scenario in [stalled, away, offline, slow] {
            #expect(try verdict(limited(scenario)).limit == .maximum)
        }
        away.stages[0].undoAfter = .seconds(5)
        #expect(try verdict(limited(away)).limit == .broker)
    }

    @Test("prompt deliveries just after the end of the peak are no backlog")
    func promptDeliveries() throws {
        let latency = LatencySummary(p50: 900, p90: 900, p99: 900, p999: 900, max: 900)
        #expect(try verdict(limited(spike, latency: latency)).limit == .maximum)
    }

    @Test("missing deliveries fail a rate, although the others are prompt and clients join later")
    func missingDeliveries() throws {
        var scenario = spike
        scenario.stages[2].actions = [(.connect, Scenario.backend)]
        let latency = LatencySummary(p50: 900, p90: 900, p99: 900, p999: 900, max: 900)
        let records = try limited(scenario, due: RunStage.deliveriesMin, latency: latency)
        let found = try #require(try verdict(records).perSecond)
        #expect((200...211).contains(found))
    }

    @Test("a lower bound on the deliveries falls with the rate")
    func lowerBound() throws {
        let bound = Threshold("", group: nil, .count(.received, .perSecond), .above, 90)
        let search = try CapacitySearch(.sample([bound]), rateMax: 50, attempts: 1)
        let scaled = try #require(search.next?.scenario.thresholds.first)
        #expect(scaled.holds(46) && !scaled.holds(44))
    }

    @Test("it refuses QoS 0 messages whose drops it could not see")
    func unseenDrops() throws {
        var scenario = Scenario.sample()
        scenario.groups[Scenario.backend].subscriptions = [
            SubscribePlan(filter: TextPattern("#"), qos: .atMostOnce)
        ]
        _ = try CapacitySearch(scenario, rateMax: 1e6, attempts: 1)
        scenario.groups[Scenario.alarm].publishing?.topic = TextPattern("alarms/%rand_9")
        #expect(throws: ScenarioError.self) {
            try CapacitySearch(scenario, rateMax: 1e6, attempts: 1)
        }
    }

    @Test("a scenario's rate leaves out the clients that are not connected")
    func partlyConnected() {
        var scenario = Scenario.sample()
        scenario.stages[0].actions = [(.connect, Scenario.devices)]
        scenario.stages[0].percent = 50
        #expect(scenario.peakRate == 50)
        scenario.stages[1].actions = [(.disconnect, Scenario.devices)]
        scenario.stages[1].percent = 25
        scenario.stages[1].rates = [Scenario.alarm: 400]
        #expect(scenario.peakRate == 100)
    }

    @Test("a scenario's rate is the most that its groups offer together")
    func peak() {
        var scenario = Scenario.sample()
        scenario.stages[1].ramps = [Scenario.backend: 50]
        scenario.stages[2].rates = [Scenario.alarm: 0, Scenario.backend: 120]
        #expect(scenario.peakRate == 150)
        scenario.stages = []
        #expect(throws: ScenarioError.self) {
            try CapacitySearch(scenario, rateMax: 1e6, attempts: 1)
        }
    }
}
