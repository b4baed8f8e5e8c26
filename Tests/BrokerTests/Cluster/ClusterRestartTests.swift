import Base
import Broker
import MQTT
import Simulation
import Testing

@Suite("An orderly restart of a whole cluster")
struct ClusterRestartTests {
    @Test("nodes that stop in quick succession publish no will", arguments: UInt64(1)...6)
    func quickStops(seed: UInt64) {
        var options = RigOptions()
        (options.nodes, options.workers, options.rangesPerStore) = (3, 1, 2)
        options.versions = Array(repeating: .supported, count: 3)
        options.mimicsShell = true
        let rig = Rig(seed: seed, options)
        let watcher = RigClient(rig, "watcher")
        let devices = ["a", "b", "c", "d"].map { RigClient(rig, $0) }
        func pass(milliseconds: Int) {
            let end = rig.now + .milliseconds(milliseconds)
            #expect(rig.settle(devices + [watcher], 100_000) { rig.now >= end })
        }
        pass(milliseconds: 1_000)
        for device in devices {
            device.connect(to: 2) {
                $0.keepAlive = 60
                $0.will = WillMessage(
                    topic: Array("will".utf8), payload: $0.clientID, qos: .atLeastOnce,
                    retain: false)
            }
        }
        watcher.connect(to: 0, cleanStart: false, expirySeconds: 600)
        _ = watcher.subscribe(["will"], qos: .atLeastOnce)
        pass(milliseconds: 1_000 + Int(seed) * 130)
        for node in 0...2 {
            let worker = rig.rigWorkers[node].worker
            worker.drain()
            rig.beginShutdown(node)
            #expect(
                rig.settle(devices + [watcher], 100_000) {
                    worker.isDrained && !worker.host.leadsForOthers
                })
            rig.kill(node, losesPower: false)
            pass(milliseconds: 0)
        }
        (0...2).forEach(rig.revive)
        #expect(rig.run(100_000) { (0...2).allSatisfy(rig.isServing) })
        for device in devices { device.connect(to: Int(seed % 3)) }
        watcher.connect(to: 0, cleanStart: false, expirySeconds: 600)
        pass(milliseconds: 2_000)
        #expect(devices.allSatisfy { $0.isConnected } && watcher.isConnected)
        #expect(watcher.received.isEmpty)
    }
}
