import RangeSimulation
import TestKit
import Testing

/// Runs a few seeds of the simulation that `simulate-ranges` runs with any number of seeds.
struct ClusterTests {
    @Test(
        "acknowledged writes survive node, disk and network faults",
        arguments: [1, 3, 5], Seed.series(2))
    func keepsItsPromises(nodes: Int, seed: Seed) {
        let report = ClusterRun(ClusterPlan(seed: seed.value, nodes: nodes)).run()
        #expect(report.failures.isEmpty, "\(report.text)")
    }
}
