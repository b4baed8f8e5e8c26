import Base
import Broker
import MQTT
import NodeAPI
import Policy
import Simulation
import Testing

@Suite("Messages beside a broadcast that is delivered in slices")
struct BroadcastOrderTests {
    private let rig: SettingRig

    init() throws {
        rig = try SettingRig {
            ($0.fanOut.storedSlice, $0.fanOut.storedWindow) = (1, 8)
            ($0.fanOut.receiversAtOnce, $0.fanOut.slice) = (2, 1)
        }
    }

    /// Returns the subscribers of the broadcasts. The first also subscribes to `one`.
    private func connectReaders(expiry: UInt32, to worker: Int) -> [RigClient] {
        let readers = (0..<100).map { rig.connect("reader-\($0)", to: worker, expiry: expiry) }
        for reader in readers { #expect(rig.subscribe(reader, "all/#") == "0x2") }
        #expect(rig.subscribe(readers[0], "one") == "0x2")
        return readers
    }

    @Test(
        "a subscriber ends with the stored value if one or both of its writers have just broadcast",
        arguments: [UInt32(0), 600], [false, true])
    func twoWriters(expiry: UInt32, bothBroadcast: Bool) {
        let watcher = connectReaders(expiry: expiry, to: 0)[0]
        let (backend, panel) = (rig.connect("backend"), rig.connect("panel"))
        for topic in ["all/a", "all/a", "all/a", "one"] {
            backend.publish(topic, "auto", qos: .atLeastOnce, retain: true)
        }
        rig.pass(5)
        if bothBroadcast { panel.publish("all/b", "manual", qos: .atLeastOnce, retain: true) }
        panel.publish("one", "manual", qos: .atLeastOnce, retain: true)
        #expect(rig.settle(20_000) { watcher.received.count { $0.topic == "one" } == 2 })
        #expect(rig.subscribe(panel, "one") == "0x2")
        #expect(rig.settle { !panel.received.isEmpty })
        #expect(watcher.received.last { $0.topic == "one" }?.payload == panel.payloads.first)
    }

    @Test("a retained will follows an older value of its topic that is still being stored")
    func retainedWill() {
        let readers = connectReaders(expiry: 600, to: 0)
        let device = rig.connect("device") {
            $0.will = WillMessage(
                topic: Array("all/a".utf8), payload: Array("gone".utf8), qos: .atLeastOnce,
                retain: true)
        }
        let backend = rig.connect("backend")
        backend.publish("all/a", "old", qos: .atLeastOnce, retain: true)
        #expect(rig.settle { readers.contains { !$0.received.isEmpty } })
        device.cut()
        #expect(rig.settle(20_000) { readers.allSatisfy { $0.received.count == 2 } })
        #expect(readers.allSatisfy { $0.payloads == ["old", "gone"] })
    }

    /// Posts the publishes of one HTTP request.
    private func post(_ topics: [String], _ qos: QoS, number: UInt64, _ admin: RigAdminClient) {
        let requests = topics.map { topic -> NodeRequest in
            var message = AdminMessage(topic: Array(topic.utf8))
            message.publisher = Array("$api".utf8)
            message.payload = Array("\(number)".utf8)
            message.qos = qos
            return .publish(AdminPublish(tenant: .standard, message: message))
        }
        let series = PublishSeries(of: requests, number: number)
        for request in requests { _ = admin.post(request, to: 0, series: series) }
    }

    @Test(
        "an API request passes another one's broadcasts, and a batch keeps its order",
        arguments: [UInt32(0), 600], [0, 1])
    func independentRequests(expiry: UInt32, worker: Int) {
        let watcher = connectReaders(expiry: expiry, to: worker)[0]
        let admin = RigAdminClient(rig.rig)
        post(["all/a", "all/a", "all/a", "one"], .atLeastOnce, number: 1, admin)
        post(["one"], .atLeastOnce, number: 2, admin)
        #expect(rig.settle(20_000) { watcher.received.count == 5 })
        #expect(watcher.received.last?.topic == "one")
        #expect(watcher.payloads.last == "1")
    }

    @Test(
        "an API request waits for QoS 0 broadcasts, which already have their response",
        arguments: [UInt32(0), 600], [QoS.atMostOnce, .atLeastOnce])
    func successiveRequests(expiry: UInt32, qos: QoS) {
        let watcher = connectReaders(expiry: expiry, to: 1)[0]
        let admin = RigAdminClient(rig.rig)
        post(["all/a", "all/a", "all/a", "one"], .atMostOnce, number: 1, admin)
        #expect(rig.settle { !admin.responses(4).isEmpty })
        post(["one"], qos, number: 2, admin)
        #expect(rig.settle(20_000) { watcher.received.count == 5 })
        #expect(watcher.payloads.last == "2")
    }
}
