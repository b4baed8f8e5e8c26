import Base
import Broker
import MQTT
import Simulation
import Testing

@Suite("The delayed will of a connection that a crash has ended")
struct LateWillTests {
    @Test(
        "it replaces only an older status, however often a single node restarts",
        arguments: [0, 1, 3], [false, true])
    func restarts(count: Int, hasReturned: Bool) throws {
        let stage = try RigStage(workers: 2) {
            $0.hasDisk = true
            $0.versions = [.supported]
        }
        func restart() {
            stage.rig.kill(0, losesPower: false)
            stage.rig.revive(0)
            stage.settle([]) { stage.rig.rigWorkers.allSatisfy(\.worker.isReady) }
            stage.pass([], for: .seconds(1))
        }
        func announce(_ client: RigClient) {
            client.publish("status", "online", qos: .atLeastOnce, retain: true)
            stage.settle([client]) { client.sending.isEmpty }
        }
        let old = RigClient(stage.rig, "old")
        old.connect(to: 0, expirySeconds: 3_600) {
            $0.will = WillMessage(
                topic: Array("status".utf8), payload: Array("offline".utf8), qos: .atLeastOnce,
                retain: true)
            $0.will?.delayInterval = 20
        }
        stage.settle([old]) { old.isConnected }
        announce(stage.client("gateway"))
        restart()
        if hasReturned { announce(stage.client("new")) }
        for _ in 0..<count { restart() }
        stage.pass([], for: .seconds(25))
        let reader = stage.client("reader")
        _ = stage.subscribe(reader, "status")
        stage.settle([reader]) { !reader.received.isEmpty }
        #expect(reader.payloads == [hasReturned ? "online" : "offline"])
    }
}
