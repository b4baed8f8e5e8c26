import Base
import KV
import MQTT
import Simulation
import Testing

@Suite("Nodes without a local replica")
struct PartialReplicaTests {
    /// Five nodes with one worker each. The first three replicate the routes.
    private static func rig() -> Rig {
        var options = RigOptions()
        options.nodes = 5
        options.workers = 1
        options.copiesMax = 3
        options.lateMailPercent = 30
        let rig = Rig(seed: 7, options)
        #expect(
            rig.run(40_000) { rig.rigWorkers.flatMap(\.worker.host.ranges).count == 5 + 12 * 3 })
        #expect(
            rig.rigWorkers.map(\.worker.client.queriesLeadersForRoutes) == (0..<5).map { $0 >= 3 })
        return rig
    }

    private static func client(_ rig: Rig, _ name: String, at node: Int) -> RigClient {
        let client = RigClient(rig, name)
        client.connect(to: node, cleanStart: false, expirySeconds: 3_600)
        #expect(rig.settle([client], 20_000) { client.isConnected })
        return client
    }

    /// Checks that a message published at `node` after a SUBACK at another node is delivered.
    private static func checkDelivery(_ rig: Rig, from node: Int, _ topic: String) {
        let publisher = client(rig, "publisher", at: node)
        let subscriber = client(rig, topic, at: 1)
        let all = [publisher, subscriber]
        publisher.publish(topic, "before", qos: .atLeastOnce)
        #expect(rig.settle(all, 20_000) { publisher.sending.isEmpty })
        let asked = subscriber.subscribe([topic])
        #expect(rig.settle(all, 20_000) { subscriber.responses[asked] != nil })
        publisher.publish(topic, "after", qos: .atLeastOnce)
        #expect(rig.settle(all, 20_000) { subscriber.received.map(\.payload) == ["after"] })
    }

    @Test("a node without a route replica finds new subscriptions, also after a restart")
    func asksOthers() {
        let rig = Self.rig()
        Self.checkDelivery(rig, from: 4, "first")
        rig.kill(4, losesPower: true)
        rig.revive(4)
        #expect(rig.run(20_000) { rig.isServing(4) })
        Self.checkDelivery(rig, from: 4, "second")
    }

    @Test(
        """
        a route response sent before a SUBACK is not used for a message published after the SUBACK
        """)
    func staleResponse() {
        let rig = Self.rig()
        let publisher = Self.client(rig, "publisher", at: 4)
        let subscriber = RigClient(rig, "subscriber")
        let all = [publisher, subscriber]
        subscriber.connect(to: 0)
        #expect(rig.settle(all) { subscriber.isConnected })
        func queries() -> UInt64 {
            rig.rigWorkers.reduce(0) { $0 + $1.worker.host.metrics.queries }
        }
        for topic in (0..<10).map({ "topic-\($0)" }) {
            let before = queries()
            publisher.publish(topic, "before", qos: .atLeastOnce)
            #expect(rig.settle(all) { queries() >= before + 2 })
            rig.isolated = [4]
            let asked = subscriber.subscribe([topic], retainHandling: .doNotSend)
            #expect(rig.settle(all) { subscriber.responses[asked] != nil })
            let taken = rig.rigWorkers[4].worker.metrics[.publishesIn]
            publisher.publish(topic, topic, qos: .atLeastOnce)
            #expect(rig.settle(all) { rig.rigWorkers[4].worker.metrics[.publishesIn] > taken })
            rig.isolated = []
            #expect(rig.settle(all) { subscriber.received.last?.payload == topic })
        }
    }

    @Test("a will does not overtake the messages that its client published")
    func willComesLast() {
        let rig = Self.rig()
        let heir = Self.client(rig, "heir", at: 0)
        let asked = heir.subscribe(["state"])
        #expect(rig.settle([heir]) { heir.responses[asked] != nil })
        // Lost queries are retried after half a second.
        rig.setHostFaults(percent: 30)
        for round in 1...20 {
            let device = RigClient(rig, "device-\(round)")
            device.connect(to: 4) {
                $0.will = WillMessage(
                    topic: Array("state".utf8), payload: Array("off".utf8), qos: .atLeastOnce,
                    retain: false)
            }
            #expect(rig.settle([device], 20_000) { device.isConnected })
            device.publish("state", "on")
            device.leave(.disconnectWithWillMessage)
            #expect(rig.settle([heir, device], 20_000) { heir.received.count == 2 * round })
            #expect(heir.received.suffix(2).map(\.payload) == ["on", "off"])
        }
    }

    @Test("route replicas move to another node during a long outage and move back afterwards")
    func routesMove() {
        let rig = Self.rig()
        let heir = rig.rigWorkers[3].worker
        rig.kill(0, losesPower: false)
        #expect(rig.run(200_000) { !heir.client.queriesLeadersForRoutes })
        Self.checkDelivery(rig, from: 3, "with routes")
        rig.revive(0)
        #expect(rig.run(100_000) { heir.client.queriesLeadersForRoutes && rig.isServing(0) })
        Self.checkDelivery(rig, from: 3, "without routes")
        Self.checkDelivery(rig, from: 0, "back")
        #expect(
            rig.run(40_000) { rig.rigWorkers.flatMap(\.worker.host.ranges).count == 5 + 12 * 3 })
    }
}
