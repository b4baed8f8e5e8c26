import Simulation
import TestKit
import Testing

@Suite("Simulation of one node with reconnecting clients")
struct SimulationTests {
    @Test("the guarantees hold with all faults injected", arguments: Seed.series(3))
    func underFaults(seed: Seed) {
        var options = SimulationOptions()
        options.steps = 500
        let report = SimulationRun(seed: seed.value, options).run()
        #expect(report.failures == [], "\(report.text)")
    }

    @Test("the guarantees hold without faults", arguments: Seed.series(1))
    func calm(seed: Seed) {
        var options = SimulationOptions.calm
        options.steps = 300
        let report = SimulationRun(seed: seed.value, options).run()
        #expect(report.failures == [], "\(report.text)")
    }

    @Test(
        "acknowledged messages arrive although consumers trickle and stall",
        arguments: Seed.series(2))
    func slowConsumers(seed: Seed) {
        var options = SimulationOptions.calm
        options.steps = 900
        options.queueLength = 48
        options.hasSlowConsumers = true
        let report = SimulationRun(seed: seed.value, options).run()
        #expect(report.failures == [], "\(report.text)")
    }

    @Test("the same seed gives the same run")
    func repeats() {
        var options = SimulationOptions()
        options.steps = 120
        let runs = (0..<2).map { _ in SimulationRun(seed: 77, options).run().text }
        #expect(runs[0] == runs[1])
    }

    @Test("the digest tells runs apart that differ in one payload byte")
    func digestCoversOutput() {
        let digests = ["a", "a", "b"].map { payload in
            let rig = Rig(seed: 1)
            let client = RigClient(rig, "echo")
            client.connect(to: 0)
            _ = rig.settle([client]) { client.isConnected }
            let request = client.subscribe(["t"])
            #expect(rig.settle([client]) { client.responses[request] != nil })
            client.publish("t", payload)
            #expect(rig.settle([client]) { !client.received.isEmpty })
            return rig.digest.text
        }
        #expect(digests[0] == digests[1])
        #expect(digests[0] != digests[2])
    }
}
