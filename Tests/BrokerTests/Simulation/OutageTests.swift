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
        "nothing is lost through a fault of a disk, a clock or a link",
        arguments: MachineRun.Fault.allCases.indices)
    func machines(seed: Int) {
        let report = MachineRun(seed: UInt64(seed)).run()
        #expect(report.failures.isEmpty, "simulate machines \(seed)\n\(report.text)")
    }

    @Test(
        "the clients of healthy nodes fare no worse with a faulty node than with a dead one",
        arguments: ComparisonRun.Fault.allCases.indices)
    func comparison(seed: Int) {
        let report = ComparisonRun(seed: UInt64(seed)).run()
        #expect(report.failures.isEmpty, "simulate comparison \(seed)\n\(report.text)")
    }
}
