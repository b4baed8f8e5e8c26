import Simulation
import Testing

struct FenceInSnapshotTests {
    /// In this seed, a node cannot send while it lags. It is fenced, and then gets a snapshot.
    @Test("a node whose fence arrives in a snapshot of system gives up its clients")
    func fenceInSnapshot() {
        var options = SimulationOptions.dying
        options.nodes = 3
        let report = SimulationRun(seed: 115, options).run()
        #expect(report.failures.isEmpty, "\(report.text)")
    }
}
