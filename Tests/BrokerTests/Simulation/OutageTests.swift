import Simulation
import TestKit
import Testing

@Suite struct OutageTests {
    @Test("service, presence and order hold through long outages", arguments: Seed.series(3))
    func outages(seed: Seed) {
        let report = OutageRun(seed: seed.value).run()
        #expect(report.failures.isEmpty, "simulate outages \(seed.value)\n\(report.text)")
    }
}
