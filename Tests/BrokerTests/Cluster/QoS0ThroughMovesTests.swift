import Base
import KV
import MQTT
import Simulation
import Testing

@Suite("QoS 0 for connected persistent sessions")
struct QoS0ThroughMovesTests {
    @Test(
        "every message arrives once and in order while ranges split and move",
        arguments: [1, 3], [QoS.atMostOnce, .atLeastOnce])
    func splitsAndMoves(nodes: Int, published: QoS) throws {
        let stage = try RigStage(workers: 2) {
            $0.nodes = nodes
            $0.hasDisk = true
            $0.rangesPerStore = 1
            $0.lateMailPercent = 20
            $0.versions = Array(repeating: .supported, count: nodes)
        }
        let hosts = stage.rig.rigWorkers.map(\.worker.host)
        let subscribers = (0..<4).map { stage.client("s\($0)", to: $0 % hosts.count, expiry: 60) }
        for one in subscribers.dropLast() { _ = stage.subscribe(one, "a", qos: .atMostOnce) }
        _ = stage.subscribe(subscribers[3], published == .atMostOnce ? "$share/g/a" : "a")
        let publisher = stage.client("publisher")
        var sent: [String] = []
        for step in 0..<240 {
            sent.append("\(step)")
            publisher.publish("a", "\(step)", qos: published)
            stage.pass(subscribers + [publisher], turns: 1)
            guard step % 60 == 20 else { continue }
            for host in hosts {
                for range in host.ranges
                where range.id.store == .inbox && range.leader == host.address {
                    let other = WorkerIndex(1 - host.address.worker.rawValue)
                    _ =
                        step % 120 == 20
                        ? host.splitInMiddle(range.id) : host.moveHome(range.id, to: other)
                }
            }
        }
        stage.settle(subscribers) { subscribers.allSatisfy { $0.received.count >= sent.count } }
        for one in subscribers { #expect(one.received.map(\.payload) == sent) }
        #expect(hosts.contains { $0.metrics.splits > 0 })
        #expect(hosts.contains { $0.metrics.homeMoves > 0 })
    }
}
