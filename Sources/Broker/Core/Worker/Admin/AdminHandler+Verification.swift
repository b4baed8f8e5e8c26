import Base
import NodeAPI

/// Starts and shows the verification of a range, and exports its counters.
extension AdminHandler {
    func verifyRange(_ range: RangeID, begins: Bool, _ ticket: UInt64) {
        var status =
            begins
            ? services.host.beginVerification(
                of: range, now: services.now, wallTime: services.wallTime)
            : services.host.verificationStatus(of: range)
        // The range map keeps naming a dead leader until a new one is elected.
        if case .notLeader(let leader?) = status,
            !isReachable(leader.node) || services.cluster.isLost(leader.node)
        {
            status = .notLeader(leader: nil)
        }
        respond(ticket, .verification(status))
    }

    func fillVerification(_ snapshot: inout MetricsSnapshot) {
        let counters = services.host.verificationCounters
        snapshot[.verifications] = counters.finished
        snapshot[.verificationsIncomplete] = counters.incomplete
        snapshot[.verificationsUnresolved] = counters.unresolved
        snapshot[.replicasDiverged] = counters.diverged
        snapshot[.replicasDamaged] = counters.damaged
    }
}
