import Base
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

    @Test("large entries commit under the same faults, although few of them fit into memory")
    func replicatesLargeEntries() {
        let reached = Guarded<Set<CoverageMark>>([])
        CoverageMark.observe(with: { mark in reached.withLock { _ = $0.insert(mark) } }) {
            for (seed, nodes) in [(1, 1), (2, 3), (3, 5)] {
                let plan = ClusterPlan(seed: UInt64(seed), nodes: nodes, hasLargeEntries: true)
                let report = ClusterRun(plan).run()
                #expect(report.failures.isEmpty, "\(report.text)")
            }
        }
        let marks: Set<CoverageMark> = [
            .largeEntryFetched, .largeEntryServedFromLog, .largeEntryReread,
        ]
        #expect(marks.isSubset(of: reached.withLock { $0 }))
    }
}
