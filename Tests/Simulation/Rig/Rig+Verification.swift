import Base
import KV
import RangeSimulation

/// Injects a divergence, and reads the results of replica verification.
extension Rig {
    /// Changes the stored rows of a worker's node whose values end with `text`, as a bug would.
    /// Returns false if no checkpoint has written such a row.
    package func corruptRows(endingWith text: String, ofWorker index: Int) -> Bool {
        rigWorkers[index].storePort?.corruptRows(endingWith: Array(text.utf8)) ?? false
    }

    /// The counters of the workers that are running now.
    package var verificationCounters: [VerificationCounters] {
        rigWorkers.map(\.worker.host.verificationCounters)
    }

    /// Describes the faults in the latest reports of the workers that have found one.
    var verificationFaults: [String] {
        rigWorkers.filter { $0.worker.host.verificationCounters.hasFaults }.map { rigWorker in
            let host = rigWorker.worker.host
            let reports = host.ranges.compactMap { range -> VerificationReport? in
                guard case .finished(let report) = host.verificationStatus(of: range.id) else {
                    return nil
                }
                return report.faulty.isEmpty ? nil : report
            }
            return "verification found a fault in equal replicas: \(reports)"
        }
    }
}
