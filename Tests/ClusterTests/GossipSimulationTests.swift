import Base
import GossipSimulation
import TestKit
import Testing

@Suite("Simulated gossip")
struct GossipSimulationTests {
    @Test(
        "after any scenario, each running node's member list is exactly the running nodes",
        arguments: Seed.series(20))
    func stories(seed: Seed) {
        var run = GossipRun(seed: seed.value)
        let report = run.run()
        #expect(report.failures.isEmpty, "\(report.text)")
    }
}
