import Broker
import KV
import MQTT
import Simulation
import Testing

@Suite("The lifetime of a worker")
struct WorkerLifetimeTests {
    @Test("a stopped worker is freed although closures wait for responses", arguments: 0..<12)
    func freed(turns: Int) throws {
        let stage = try RigStage(workers: 2) { ($0.hasDisk, $0.versions) = (true, [.supported]) }
        let client = stage.client("reader")
        // The query for retained messages holds the layers, and they hold the range client.
        _ = client.subscribe(["state/#"], qos: .atLeastOnce)
        stage.pass([client], turns: turns)
        weak let first = stage.rig.rigWorkers[0].worker.client
        weak let second = stage.rig.rigWorkers[1].worker.client
        stage.rig.kill(0, losesPower: false)
        stage.rig.revive(0)
        #expect(first == nil && second == nil)
    }
}
