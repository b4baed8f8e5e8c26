import Simulation
import TestKit
import Testing

@Suite struct OutageTests {
    @Test("service, presence and order hold through long outages", arguments: Seed.series(3))
    func outages(seed: Seed) {
        let report = OutageRun(seed: seed.value).run()
        #expect(report.failures.isEmpty, "simulate outages \(seed.value)\n\(report.text)")
    }

    @Test(
        "a limping machine costs no more than a dead one",
        arguments: MachineRun.Fault.allCases.indices)
    func machines(seed: Int) {
        let report = MachineRun(seed: UInt64(seed)).run()
        #expect(report.failures.isEmpty, "simulate machines \(seed)\n\(report.text)")
    }
}
