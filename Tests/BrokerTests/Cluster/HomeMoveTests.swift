import Base
import KV
import MQTT
import Simulation
import Testing

@Suite("Clients do not notice that replicas move between loops")
struct HomeMoveTests {
    private static func rig(_ nodes: Int) -> Rig {
        var options = RigOptions()
        options.nodes = nodes
        options.hasDisk = true
        options.rangesPerStore = 1
        options.lateMailPercent = 20
        return Rig(seed: 7, options)
    }

    /// Moves each node's replica of a store to its next loop. Calls `body` between steps.
    private func move(_ store: StoreKind, in rig: Rig, _ body: () -> Void = {}) {
        let hosts = rig.rigWorkers.map(\.worker.host)
        let arrivals = { hosts.reduce(0) { $0 + Int($1.metrics.homeMoves) } }
        let wanted = arrivals() + rig.options.nodes
        for host in hosts {
            let next = WorkerIndex((host.address.worker.rawValue + 1) % UInt16(host.workers))
            for range in host.ranges where range.id.store == store {
                #expect(host.moveHome(range.id, to: next))
            }
        }
        #expect(
            rig.run {
                body()
                return arrivals() == wanted
            })
    }

    @Test(
        "a persistent session receives every message once and in order",
        arguments: [1, 3], [QoS.atLeastOnce, .exactlyOnce])
    func keepsDelivering(nodes: Int, qos: QoS) {
        let rig = Self.rig(nodes)
        let (publisher, subscriber) = (RigClient(rig, "publisher"), RigClient(rig, "subscriber"))
        let all = [publisher, subscriber]
        publisher.connect(to: 0, cleanStart: false, expirySeconds: 300)
        subscriber.connect(to: 2, cleanStart: false, expirySeconds: 300)
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        let asked = subscriber.subscribe(["a/#"])
        #expect(rig.settle(all) { subscriber.responses[asked] != nil })
        var sent = 0
        for store in [StoreKind.inbox, .dist, .inbox] {
            move(store, in: rig) {
                for client in all { client.receive() }
                guard publisher.sending.count < 10 else { return }
                publisher.publish("a/b", "\(sent)", qos: qos)
                sent += 1
            }
            #expect(rig.settle(all, 20_000) { subscriber.received.count >= sent })
        }
        #expect(subscriber.received.map(\.payload) == (0..<sent).map { "\($0)" })
        #expect(all.allSatisfy(\.isConnected) && all.flatMap(\.complaints) == [])
    }

    @Test("a client ID still has one owner after its range has moved", arguments: [1, 3])
    func keepsOwners(nodes: Int) {
        let rig = Self.rig(nodes)
        let (first, second) = (RigClient(rig, "device"), RigClient(rig, "device"))
        first.connect(to: 0)
        #expect(rig.settle([first]) { first.isConnected })
        move(.inbox, in: rig)
        second.connect(to: 1)
        #expect(rig.settle([first, second], 20_000) { second.isConnected && !first.isConnected })
    }

    @Test("a cached topic reaches a subscriber that is added after its routes have moved")
    func patchesCachedRoutes() {
        let rig = Self.rig(1)
        let all = ["publisher", "early", "late"].map { RigClient(rig, $0) }
        for (worker, client) in all.enumerated() { client.connect(to: worker) }
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        for subscriber in all.dropFirst() {
            let asked = subscriber.subscribe(["a"])
            #expect(rig.settle(all) { subscriber.responses[asked] != nil })
            all[0].publish("a", "x", qos: .atLeastOnce)
            #expect(rig.settle(all) { subscriber.received.count == 1 })
            move(.dist, in: rig)
        }
        #expect(all[1].received.count == 2)
    }
}
