import Base

/// Checks that a fault of one node costs the other nodes' clients no more than that node's death.
///
/// It runs a `FaultTrial` twice with the same seed: once with the fault, and once with the node
/// dead, as the control. `ClientExperience` has the rules. The seed chooses the fault.
package struct ComparisonRun {
    /// The raw value is the name in the report.
    package enum Fault: String, CaseIterable, Sendable {
        case fullDisk = "full disks"
        case stallingDisk = "stalling disks"
        case crashLoop = "crash loops"
        case slowDisk = "slow disks"
        case hungDisk = "hung disks"
        case stallingProcess = "stalling processes"
        case cutOff = "cut-off nodes"
    }

    private let seed: UInt64

    package init(seed: UInt64) { self.seed = seed }

    package func run() -> SimulationReport {
        let fault = Fault.allCases[Int(seed % UInt64(Fault.allCases.count))]
        let control = FaultTrial(seed: seed, fault: nil).run()
        let trial = FaultTrial(seed: seed, fault: fault).run()
        var report = SimulationReport(seed: seed, digest: trial.digest)
        report.counts = [(fault.rawValue, 1)]
        for (name, result) in [("", trial), (" with the node dead", control)] {
            report.counts += [
                ("longest delivery" + name, result.experience.longest(.delivery)),
                ("leader changes" + name, result.experience.count(.leaderChange)),
            ]
        }
        report.failures =
            control.failures.map { "with the node dead: \($0)" } + trial.failures
            + trial.experience.shortfalls(against: control.experience, ranges: control.rangeCount)
        if !report.failures.isEmpty {
            report.failures += [
                "by time: " + trial.history.joined(separator: ", "),
                "with the node dead: " + control.history.joined(separator: ", "),
            ]
        }
        return report
    }
}
