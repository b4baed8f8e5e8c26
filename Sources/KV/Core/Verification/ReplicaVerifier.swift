import Base

/// Counters of the verifications that a worker has led since its start.
package struct VerificationCounters: Equatable, Sendable {
    package var finished: UInt64 = 0
    package var incomplete: UInt64 = 0
    package var unresolved: UInt64 = 0
    /// Replicas that differed from a majority, and replicas with damaged files.
    package var diverged: UInt64 = 0
    package var damaged: UInt64 = 0

    package var hasFaults: Bool { unresolved + diverged + damaged > 0 }

    mutating func count(_ report: VerificationReport) {
        finished += 1
        if report.outcome == .incomplete { incomplete += 1 }
        if report.outcome == .unresolved { unresolved += 1 }
        for replica in report.faulty {
            if replica.result == .damaged {
                damaged += 1
            } else if report.outcome == .repairing {
                diverged += 1
            }
        }
    }
}

/// A host's state for replica verification: see `RangeHost+Verification`.
///
/// Confined to the worker's loop. Each table has at most one entry per hosted range, except for the
/// open checksums, which are bounded by `VerificationLimits.checksumsMax`. Nothing here is stored:
/// after a restart, the next verification finds a remaining fault again.
final class ReplicaVerifier {
    /// A checksum that the state store is computing.
    struct OpenChecksum {
        let range: RangeID
        /// `RangeReplica.number` at the time of the request.
        let replicaNumber: UInt32
        let replica: UInt64
        let id: VerificationID
        let leader: WorkerAddress
    }

    var schedule = VerificationSchedule()
    /// When the host next has verification work. May be too early, but is never too late.
    var nextDue = Instant.zero
    /// The verifications that this host leads.
    var rounds: [RangeID: VerificationRound] = [:]
    /// The latest report of each hosted range.
    var reports: [RangeID: VerificationReport] = [:]
    /// The local replicas that differ, each with the report that says so, until they are removed.
    var diverged: [RangeID: VerificationReport] = [:]
    /// Set once a majority has confirmed that this node's damaged files can be replaced.
    var damage: (range: RangeID, since: Instant)?
    var counters = VerificationCounters()
    private var checksums: [UInt64: OpenChecksum] = [:]
    private var lastNumber: UInt64 = 0

    /// Returns a number that this verifier has not returned before.
    func nextNumber() -> UInt64 {
        lastNumber += 1
        return lastNumber
    }

    /// Records a checksum and returns its ticket, or nil if too many are open.
    func open(_ checksum: OpenChecksum) -> UInt64? {
        guard checksums.count < VerificationLimits.checksumsMax else { return nil }
        let ticket = nextNumber()
        checksums[ticket] = checksum
        return ticket
    }

    func close(_ ticket: UInt64) -> OpenChecksum? { checksums.removeValue(forKey: ticket) }

    /// Forgets a range whose replica has left the host.
    func forget(_ range: RangeID) {
        rounds[range] = nil
        reports[range] = nil
        diverged[range] = nil
    }
}
