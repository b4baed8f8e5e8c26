import Base
import KV
import NodeAPI

/// Splits ranges and transfers their leadership.
extension AdminHandler {
    /// Passes a change to the host. If this worker does not lead the range, the response names the
    /// worker to ask next.
    func changeRange(_ range: RangeID, _ change: AdminRangeChange, _ ticket: UInt64) {
        let ticket = RangeChangeTicket(.admin, ticket)
        switch change {
        case .split(let key, let version):
            services.host.requestSplit(
                range, near: key, expectedBoundaryVersion: version, ticket: ticket)
        case .transfer(let node): services.host.requestTransfer(range, to: node, ticket: ticket)
        }
    }

    /// Responds to the changes that have an outcome. Called after the host's turn.
    func respondToRangeChanges() {
        for result in services.host.takeOutcomes(for: .admin) {
            var outcome = result.outcome
            // The range map keeps naming a dead leader until a new one is elected.
            if case .notLeader(let leader?) = outcome,
                !isReachable(leader.node) || services.cluster.isLost(leader.node)
            {
                outcome = .notLeader(leader: nil)
            }
            respond(result.ticket.number, .rangeChange(outcome))
        }
    }
}
