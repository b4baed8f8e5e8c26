import Base
import Broker
import MQTT
import Simulation
import Testing

@Suite("Route changes on a node with many workers")
struct RoutePatchTests {
    @Test(
        "a SUBSCRIBE wakes no other worker, which still finds the route", arguments: ["a/b", "a/+"])
    func sleepingWorker(filter: String) throws {
        let stage = try RigStage(workers: 8) { ($0.rangesPerStore, $0.mimicsShell) = (1, true) }
        let workers = stage.rig.rigWorkers.map(\.worker)
        let other = try #require(workers.lastIndex { $0.host.ranges.isEmpty })
        let publisher = stage.client("publisher", to: other)
        let subscriber = stage.client("subscriber")
        publisher.publish("a/b", "before", qos: .atLeastOnce)
        stage.settle([publisher]) { publisher.sending.isEmpty }

        var mail = 0
        for wanted in ["c", "d", "e", filter] {
            let asked = subscriber.subscribe([wanted])
            stage.settle([subscriber]) {
                mail += workers.indices.count { !stage.rig.blocks(from: $0, to: other).isEmpty }
                return subscriber.responses[asked] != nil
            }
        }
        #expect(mail == 0)

        let parked = workers[other].metrics[.parked]
        publisher.publish("a/b", "after", qos: .atLeastOnce)
        stage.settle([publisher, subscriber]) { publisher.sending.isEmpty }
        stage.pass([subscriber])
        #expect(subscriber.received.map(\.payload) == ["after"])
        #expect(workers[other].metrics[.parked] == parked, "the cached plan was patched")
    }
}
