import Base

extension SimulatedScenario {
    /// The seeds that `test` tries, so that a change of timing does not empty a committed scenario.
    private static let testSeedsMax: UInt64 = 200

    /// A comparison runs twice: as it is, and with the faulty node dead.
    package func run() -> SimulationReport {
        var (report, comparison) = runOnce()
        guard let comparison, report.failures.isEmpty else { return report }
        var dead = self
        for index in faults.indices where faults[index].kind.strikesNodes {
            dead.faults[index].kind = .crash
        }
        let control = dead.runOnce()
        report.failures = control.report.failures.map { "with the node dead: \($0)" }
        if report.failures.isEmpty, let other = control.comparison {
            report.failures = comparison.shortfalls(against: other)
        }
        return report
    }

    private func runOnce() -> (report: SimulationReport, comparison: ComparisonWorkload?) {
        // Only one of a rig's threads runs at a time.
        nonisolated(unsafe) weak var current: ScenarioRun?
        let observer: @Sendable (CoverageMark) -> Void = { current?.record($0) }
        return CoverageMark.observe(with: observer) {
            let run = ScenarioRun(self)
            current = run
            return (run.run(), run.workload(.comparison) as? ComparisonWorkload)
        }
    }

    package var triesSeveralSeeds: Bool { expectedFailure != nil || !marks.isEmpty }

    /// Runs it with one seed after another, until a run reaches its marks or has its expected
    /// failure. The report has a failure if none does, or if a scenario that should pass fails.
    package func test() -> SimulationReport {
        var scenario = self
        for offset in 0..<Self.testSeedsMax {
            scenario.seed = seed &+ offset
            var report = scenario.run()
            if let expectedFailure {
                guard report.failures.contains(where: { $0.contains(expectedFailure) }) else {
                    continue
                }
                report.failures = []
                return report
            }
            if !report.failures.isEmpty || report.marks.isSuperset(of: marks) { return report }
        }
        let fixed = "the known issue no longer fails; delete its `fails` line and its KnownIssue"
        return SimulationReport(
            seed: seed, failures: [expectedFailure == nil ? "no run reaches \(marks)" : fixed])
    }
}
