import Base
import Broker
import Policy
import Simulation
import Testing

@Suite("Publishes of one turn that share an insert")
struct JoinedInsertTests {
    private func commands(_ rig: SettingRig) -> UInt64 {
        rig.rig.rigWorkers[0].worker.host.metrics.commands
    }

    /// Returns the publishers, whose route to `topic` is cached.
    private func fleet(_ rig: SettingRig, _ topics: String...) -> [RigClient] {
        let devices = (0..<20).map { rig.connect("\($0)") }
        for topic in topics { #expect(rig.publish(devices[0], topic, "first") == "0x0") }
        return devices
    }

    @Test("a fleet needs few commands for a queue", arguments: ["t", "$share/g/t"])
    func fewCommands(filter: String) throws {
        let rig = try SettingRig(workers: 1)
        let backend = rig.connect("backend", expiry: 600)
        #expect(rig.subscribe(backend, filter) == "0x2")
        rig.end(backend)
        let devices = fleet(rig, "t")
        let before = commands(rig)
        for device in devices { device.publish("t", device.clientID, qos: .atLeastOnce) }
        rig.pass()
        // The rig spreads the reads over a few turns, in any order.
        #expect(commands(rig) - before <= 6)
        rig.connect(backend, expiry: 600)
        rig.pass(200)
        #expect(backend.payloads.sorted() == (["first"] + devices.map(\.clientID)).sorted())
    }

    @Test("each publish gets its own outcome when the queue fills within the command")
    func fullQueue() throws {
        let rig = try SettingRig(
            ["SessionInboxSize": "8", "SlowConsumerPolicy": "dropNewest"], workers: 1)
        let backend = rig.connect("backend", expiry: 600)
        #expect(rig.subscribe(backend, "t") == "0x2")
        rig.end(backend)
        let devices = fleet(rig, "t")
        for device in devices { device.publish("t", device.clientID, qos: .atLeastOnce) }
        rig.pass()
        #expect(rig.drops(.overflow) == 13)
        rig.connect(backend, expiry: 600)
        rig.pass(200)
        #expect(backend.payloads.count == 8 && Set(backend.payloads).count == 8)
    }

    @Test("publishes for different queues of a range keep their order")
    func order() throws {
        let rig = try SettingRig(workers: 1) { $0.rangesPerStore = 1 }
        let backend = rig.connect("backend", expiry: 600)
        for topic in ["a", "b"] { #expect(rig.subscribe(backend, "$share/g/\(topic)") == "0x2") }
        let device = fleet(rig, "a", "b")[0]
        let topics = ["a", "b", "a", "a", "b", "a"]
        for (number, topic) in topics.enumerated() {
            device.publish(topic, "\(number)", qos: .atLeastOnce)
        }
        rig.pass(200)
        #expect(backend.payloads.dropFirst(2) == topics.indices.map { "\($0)" }[...])
    }
}
