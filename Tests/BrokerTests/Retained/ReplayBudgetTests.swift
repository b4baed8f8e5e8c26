import Base
import Broker
import KV
import MQTT
import Retain
import Simulation
import Testing

@Suite("Many searches for retained messages at once")
struct ReplayBudgetTests {
    /// Retains 500 topics that `dev/+/alarm` must visit, and one that it matches.
    private func rig(workers: Int) throws -> SettingRig {
        let rig = try SettingRig(workers: workers)
        let publisher = rig.connect("publisher")
        for number in 0..<500 { publisher.publish("dev/\(number)/state", "x", retain: true) }
        _ = rig.publish(publisher, "dev/last/alarm", "alarm", retain: true)
        rig.pass()
        return rig
    }

    private func visits(_ rig: SettingRig) -> UInt64 {
        var visits: UInt64 = 0
        rig.rig.rigWorkers[0].worker.host.forEachMachine { _, machine in
            visits += (machine as? RetainMachine)?.metrics.walkVisits ?? 0
        }
        return visits
    }

    @Test("local searches share one budget per turn, and another tenant does not wait for them")
    func local() throws {
        let rig = try rig(workers: 1)
        let quiet = rig.connect("quiet", user: "quiet/u")
        _ = rig.publish(quiet, "q/1", "quiet", retain: true)
        let readers = (0..<200).map { rig.connect("reader-\($0)") }
        for reader in readers { _ = reader.subscribe(["dev/+/alarm"], qos: .atLeastOnce) }
        _ = quiet.subscribe(["q/#"], qos: .atLeastOnce)
        var before = visits(rig)
        var most: UInt64 = 0
        var wasQuietEarlier = false
        let isDone = rig.settle {
            let now = visits(rig)
            most = max(most, now - before)
            before = now
            let isDone = readers.allSatisfy { $0.payloads == ["alarm"] }
            if !isDone, quiet.payloads == ["quiet"] { wasQuietEarlier = true }
            return isDone
        }
        #expect(isDone && wasQuietEarlier)
        #expect(most > 0 && most <= UInt64(WorkerLimits.replayVisitsPerTurn + 501))
    }

    @Test(
        "a SUBSCRIBE with a thousand filters replays each match once",
        arguments: [1, 2], ["state", "#"])
    func manyFilters(workers: Int, ending: String) throws {
        let rig = try rig(workers: workers)
        let reader = rig.connect("reader")
        // The topics from 500 on have no message, and the first filter appears twice.
        let numbers = Array(400..<1_399) + [400]
        _ = reader.subscribe(numbers.map { "dev/\($0)/\(ending)" }, qos: .atLeastOnce)
        #expect(rig.settle { reader.payloads.count >= 100 })
        rig.pass()
        #expect(reader.payloads.count == 100)
    }

    @Test("a filter that names a local topic without a message is not searched for")
    func absentTopics() throws {
        let rig = try rig(workers: 1)
        func walks() -> UInt64 {
            var walks: UInt64 = 0
            rig.rig.rigWorkers[0].worker.host.forEachMachine { _, machine in
                walks += UInt64((machine as? RetainMachine)?.metrics.walks ?? 0)
            }
            return walks
        }
        let reader = rig.connect("reader")
        let before = walks()
        _ = reader.subscribe((0..<100).map { "dev/\($0)/command" } + ["dev/last/alarm"])
        #expect(rig.settle { reader.payloads == ["alarm"] })
        #expect(walks() == before + 1)
    }

    @Test("searches on other loops that wait or get short pages still find everything")
    func remote() throws {
        let rig = try rig(workers: 2)
        let readers = (0..<WorkerLimits.replayQueriesMax + 50).map { rig.connect("reader-\($0)") }
        for reader in readers { _ = reader.subscribe(["dev/+/alarm"], qos: .atLeastOnce) }
        #expect(rig.settle { readers.allSatisfy { $0.payloads == ["alarm"] } })
    }
}
