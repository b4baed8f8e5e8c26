import Base
import MQTT
import Simulation
import Testing

@Suite("A node that dies again before the cluster has registered its restart")
struct UnregisteredProcessTests {
    @Test(
        "a publish to a clean session of its first process is acknowledged",
        arguments: Array(stride(from: 4, through: 40, by: 4)))
    func acknowledged(steps: Int) throws {
        var options = RigOptions()
        (options.nodes, options.workers, options.rangesPerStore) = (3, 1, 1)
        (options.mimicsShell, options.hasDisk) = (true, true)
        let rig = Rig(seed: 7, options)
        try #require(rig.run(100_000) { rig.rigWorkers.allSatisfy(\.worker.isReady) })
        let (subscriber, publisher) = (RigClient(rig, "subscriber"), RigClient(rig, "publisher"))
        subscriber.connect(to: 2)
        publisher.connect(to: 0)
        try #require(
            rig.settle([subscriber, publisher]) { subscriber.isConnected && publisher.isConnected })
        _ = subscriber.subscribe(["a"])
        let end = rig.now + .seconds(1)
        try #require(rig.settle([subscriber], 100_000) { rig.now >= end })
        publisher.publish("a", "first", qos: .atLeastOnce)
        try #require(
            rig.settle([subscriber, publisher]) {
                publisher.sending.isEmpty && !subscriber.received.isEmpty
            })

        rig.kill(2, losesPower: false)
        rig.revive(2)
        for _ in 0..<steps { rig.step() }
        rig.kill(2, losesPower: false)
        publisher.publish("a", "second", qos: .atLeastOnce)
        let deadline = rig.now + .seconds(8)
        _ = rig.settle([publisher], 100_000) { publisher.sending.isEmpty || rig.now >= deadline }
        #expect(publisher.sending.isEmpty)
    }
}
