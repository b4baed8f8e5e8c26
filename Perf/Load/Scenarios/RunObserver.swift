import PerfReport

/// Receives the progress of a run, for example to print it to a terminal or write it to a file of
/// lines.
package protocol RunObserver: AnyObject {
    /// Called when a phase begins.
    func began(_ phase: String)
    func head(_ head: RunHead)
    func sample(_ sample: RunSample)
    func fault(_ fault: RunFault)
    /// Called before `end`, in a shard.
    func ledger(_ ledger: RunLedger)
    func end(_ end: RunEnd, _ outcome: LoadOutcome)
}

extension RunObserver {
    package func ledger(_ ledger: RunLedger) {}
}

/// An observer that keeps everything in memory, for tests and for modes that repeat runs.
package final class RunMemory: RunObserver {
    package private(set) var phases: [String] = []
    package private(set) var record: RunRecord?
    package private(set) var outcome: LoadOutcome?

    package init() {}

    package func began(_ phase: String) { phases.append(phase) }
    package func head(_ head: RunHead) { record = RunRecord(head: head) }
    package func sample(_ sample: RunSample) { record?.samples.append(sample) }
    package func fault(_ fault: RunFault) { record?.faults.append(fault) }
    package func end(_ end: RunEnd, _ outcome: LoadOutcome) {
        record?.end = end
        self.outcome = outcome
    }
}
