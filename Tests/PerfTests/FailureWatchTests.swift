import Base
import PerfLoad
import Testing

@Suite("Ending a scenario that cannot pass")
struct FailureWatchTests {
    private func tallies(_ counts: [Int: [GroupTally.Count: Int]]) -> [GroupTally] {
        (0..<3).map { group in
            var tally = GroupTally.empty
            for (count, value) in counts[group] ?? [:] { tally[count] = value }
            return tally
        }
    }

    private func at(_ seconds: Int) -> Instant { .zero + .seconds(seconds) }

    @Test(
        "a refusal ends the run, unless a threshold still allows it",
        arguments: [GroupTally.Count.refusedLogins, .refusedFilters, .refused])
    func refusal(count: GroupTally.Count) {
        func reason(_ refusals: Int, atMost limit: Double?) -> String? {
            let thresholds = [limit].compactMap { $0 }.map {
                Threshold("", group: Scenario.devices, .count(count, .total), .atMost, $0)
            }
            var watch = FailureWatch(.sample(thresholds))
            return watch.reason(
                tallies([Scenario.alarm: [count: refusals]]), mayRecover: false, now: at(0))
        }
        #expect(reason(0, atMost: nil) == nil)
        #expect(reason(1, atMost: nil)?.hasPrefix("the broker refused") == true)
        #expect(reason(5, atMost: 5) == nil)
        #expect(reason(6, atMost: 5) != nil)
    }

    @Test("a group that never connects ends the run, unless a command may start its broker")
    func unreachable() {
        var watch = FailureWatch(.sample())
        let failing = tallies([Scenario.backend: [.failedConnects: 3]])
        #expect(watch.reason(failing, mayRecover: true, now: at(0)) == nil)
        #expect(watch.reason(failing, mayRecover: true, now: at(60)) == nil)
        #expect(watch.reason(failing, mayRecover: false, now: at(61)) == nil)
        #expect(
            watch.reason(failing, mayRecover: false, now: at(71))
                == "no client of backend can connect")
        let recovered = tallies([Scenario.backend: [.failedConnects: 3, .connects: 1]])
        #expect(watch.reason(recovered, mayRecover: false, now: at(72)) == nil)
    }

    @Test(
        "connections that keep closing before any acknowledgement end the run; one crash does not")
    func closedOnPublish() {
        var watch = FailureWatch(.sample())
        func reason(connacks: Int, acknowledged: Int = 0, at seconds: Int) -> String? {
            var counts = tallies([
                Scenario.devices: [.connects: 10, .disconnects: 10],
                Scenario.alarm: [.sent: 50, .acknowledged: acknowledged],
            ])
            for _ in 0..<connacks { counts[Scenario.devices].connack.record(1_000) }
            return watch.reason(counts, mayRecover: false, now: at(seconds))
        }
        #expect(reason(connacks: 10, at: 0) == nil)
        #expect(reason(connacks: 20, at: 30) == nil)
        #expect(reason(connacks: 21, acknowledged: 1, at: 31) == nil)
        #expect(reason(connacks: 21, at: 31)?.contains("no publish of devices.alarm") == true)
    }

    @Test("a starved group ends the run, unless it may receive nothing")
    func starved() {
        func reason(_ comparison: Threshold.Comparison) -> String? {
            let own = Threshold(
                "", group: Scenario.backend, .count(.received, .total), comparison, 0)
            var watch = FailureWatch(.sample([own]))
            return watch.reason(
                tallies([:]), starved: [Scenario.backend], mayRecover: false, now: at(0))
        }
        #expect(reason(.above)?.contains("for backend, but delivers none") == true)
        #expect(reason(.atLeast) == nil)
    }
}
