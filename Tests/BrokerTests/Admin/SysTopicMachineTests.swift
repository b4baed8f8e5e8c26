import Base
import NodeAPI
import Testing

@Suite("Values of the $SYS topics")
struct SysTopicMachineTests {
    private func snapshot(_ change: (inout MetricsSnapshot) -> Void) -> [MetricsSnapshot] {
        var told = MetricsSnapshot(worker: WorkerIndex(0))
        change(&told)
        return [told, MetricsSnapshot(worker: WorkerIndex(1))]
    }

    private func texts(_ values: [SysTopicMachine.Value]) -> [String: String] {
        Dictionary(uniqueKeysWithValues: values.map { ($0.topic, $0.text) })
    }

    @Test("all loops are summed, and only what has changed is published again")
    func sums() {
        let start = Instant(nanoseconds: 0)
        var machine = SysTopicMachine(version: "7", startedAt: start)
        var all = snapshot {
            $0[.sessionsLive] = 3
            $0[.storedSessions] = 5
            $0[.storedSessionsAttached] = 1
            $0[.publishesOut] = 10
            $0[.packetsOut] = 4
        }
        all[1][.sessionsLive] = 2
        let first = texts(machine.receive(all, now: start + .seconds(10)))
        #expect(first["$SYS/broker/clients/connected"] == "5")
        #expect(first["$SYS/broker/clients/disconnected"] == "4")
        #expect(first["$SYS/broker/clients/total"] == "9")
        #expect(first["$SYS/broker/clients/maximum"] == "5")
        #expect(first["$SYS/broker/messages/sent"] == "14")
        #expect(first["$SYS/broker/version"] == "apus version 7")
        #expect(first["$SYS/broker/uptime"] == "10 seconds")
        all[1][.sessionsLive] = 0
        let second = texts(machine.receive(all, now: start + .seconds(20)))
        #expect(
            Set(second.keys) == [
                "$SYS/broker/clients/connected", "$SYS/broker/clients/active",
                "$SYS/broker/clients/total", "$SYS/broker/uptime",
            ])
    }

    @Test("a node in a cluster publishes under its own ID and omits cluster-wide client counts")
    func cluster() {
        let start = Instant(nanoseconds: 0)
        var machine = SysTopicMachine(version: "7", startedAt: start, node: NodeID(12))
        let all = snapshot {
            $0[.sessionsLive] = 3
            $0[.storedSessions] = 5
        }
        let values = texts(machine.receive(all, now: start))
        let root = "$SYS/broker/nodes/12/"
        #expect(values.allSatisfy { $0.key.hasPrefix(root) != $0.value.isEmpty })
        #expect(values["$SYS/broker/clients/total"] == "")
        #expect(values[root + "clients/connected"] == "3")
        for name in ["disconnected", "inactive", "total"] {
            #expect(values[root + "clients/" + name] == nil)
        }
    }

    @Test("load averages are per minute and reach 63% of a step after their time constant")
    func loads() throws {
        let start = Instant(nanoseconds: 0)
        var machine = SysTopicMachine(version: "7", startedAt: start)
        var last: [String: String] = [:]
        for step in 0...90 {
            let all = snapshot { $0[.publishesIn] = UInt64(step) * 100 }
            last.merge(texts(machine.receive(all, now: start + .seconds(step * 10)))) { $1 }
        }
        // 10 a second for 15 minutes: 600 a minute.
        let one = try #require(Double(last["$SYS/broker/load/publish/received/1min"] ?? ""))
        let fifteen = try #require(Double(last["$SYS/broker/load/publish/received/15min"] ?? ""))
        #expect(abs(one - 600) < 1)
        #expect(abs(fifteen - 600 * 0.632) < 3)
    }
}
