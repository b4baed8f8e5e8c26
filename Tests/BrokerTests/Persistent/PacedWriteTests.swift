import Base
import MQTT
import Policy
import Simulation
import Testing

@Suite("On a busy node, commands share their writes")
struct PacedWriteTests {
    /// One node with an offline session that stores the topic `a`.
    private final class Node {
        let rig: Rig
        private var clients: [RigClient] = []

        init() {
            var options = RigOptions()
            options.workers = 2
            options.rangesPerStore = 1
            options.hasDisk = true
            options.direct.isEnabled = false
            options.pacesWrites = true
            rig = Rig(seed: 7, options)
            let store = connect("store")
            subscribe(store, to: "a")
            store.leave()
            wait(.seconds(1))
        }

        /// The batches that all ranges have applied.
        var batches: Int { rig.rigWorkers.reduce(0) { $0 + Int($1.worker.host.metrics.entries) } }

        func connect(
            _ name: String, to worker: Int = 0, change: (inout ConnectPacket) -> Void = { _ in }
        ) -> RigClient {
            let client = RigClient(rig, name)
            clients.append(client)
            client.connect(to: worker, cleanStart: false, expirySeconds: 600, change: change)
            settle { client.isConnected }
            return client
        }

        func subscribe(_ client: RigClient, to filter: String) {
            let asked = client.subscribe([filter])
            settle { client.responses[asked] != nil }
        }

        func settle(_ condition: () -> Bool) {
            let isSettled = rig.settle(clients, 20_000, until: condition)
            #expect(isSettled)
        }

        func wait(_ span: Duration) {
            let end = rig.now + span
            settle { rig.now >= end }
        }

        /// Passes this many milliseconds, without skipping any.
        func keepBusy(for milliseconds: Int) {
            for _ in 0..<milliseconds {
                clients.last { $0.isConnected }?.sendRaw([0xC0, 0])
                rig.step()
            }
        }
    }

    @Test("a fleet's messages share one batch in each interval", arguments: [false, true])
    func fleet(isRetained: Bool) {
        let node = Node()
        let devices = (0..<50).map { node.connect("device-\($0)") }
        let topics = devices.indices.map { isRetained ? "state/\($0)" : "a" }
        // A message that waits for its route is not paced.
        devices[0].publish("a", "first", qos: .atLeastOnce)
        node.wait(.seconds(1))
        let before = node.batches
        for number in 0..<200 {
            let device = number % devices.count
            devices[device].publish(
                topics[device], "\(number)", qos: .atLeastOnce, retain: isRetained)
            node.rig.step()
        }
        node.settle { devices.allSatisfy(\.sending.isEmpty) }
        // Some intervals are empty, because the rig delivers a fifth of the packets late.
        #expect((75...105).contains(node.batches - before))
    }

    @Test("the completion of a subscription and a detach need no batch of their own")
    func unawaited() {
        let node = Node()
        let (stays, leaves) = (node.connect("stays"), node.connect("leaves"))
        stays.publish("a", "first", qos: .atLeastOnce)
        node.wait(.seconds(1))
        node.subscribe(leaves, to: "b")
        let before = node.batches
        leaves.leave()
        node.keepBusy(for: 30)
        #expect(node.batches == before)
        stays.publish("a", "second", qos: .atLeastOnce)
        node.wait(.seconds(1))
        #expect(node.batches == before + 1)
    }

    @Test("a detach without other writes is committed after a bounded time")
    func bounded() {
        let node = Node()
        let (_, leaves) = (node.connect("stays"), node.connect("leaves"))
        let before = node.batches
        leaves.leave()
        node.keepBusy(for: 130)
        #expect(node.batches == before + 1)
    }

    @Test("QoS 0 for a session whose detach still waits is counted as dropped")
    func missed() {
        let node = Node()
        let (stays, leaves) = (node.connect("stays"), node.connect("leaves"))
        node.subscribe(leaves, to: "b")
        leaves.leave()
        node.keepBusy(for: 10)
        for _ in 0..<5 { stays.publish("b", "missed") }
        node.wait(.seconds(1))
        let drops = node.rig.rigWorkers.map {
            $0.worker.eventTotals.value(DropReason.offlineQoS0, of: .standard)
        }
        #expect(drops.reduce(0, +) == 5)
    }

    @Test("the detach that discards a will does not wait")
    func will() {
        let node = Node()
        _ = node.connect("stays")
        let leaves = node.connect("leaves") {
            $0.will = WillMessage(
                topic: Array("a".utf8), payload: [1], qos: .atLeastOnce, retain: false)
        }
        let before = node.batches
        leaves.leave()
        node.keepBusy(for: 30)
        #expect(node.batches == before + 1)
    }

    @Test("a new connection does not wait for the detach of the last one", arguments: [0, 1])
    func reconnect(worker: Int) {
        let node = Node()
        _ = node.connect("stays")
        node.connect("leaves").leave()
        node.keepBusy(for: 5)
        let start = node.rig.now
        _ = node.connect("leaves", to: worker)
        #expect(node.rig.now - start < .milliseconds(60))
    }
}
