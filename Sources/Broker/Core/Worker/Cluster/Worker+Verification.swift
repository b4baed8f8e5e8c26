import Base
import KV
import Policy

/// Passes the messages of replica verification to the host, and reports the faults that the
/// verifications led by this worker have found.
extension Worker {
    func receiveVerification(_ body: RawSpan, from sender: WorkerAddress) {
        host.receive(.verification, body, from: sender, now: now)
        guard sender == address, case .report(let result)? = try? VerificationMessage(body) else {
            return
        }
        let range = result.range.name
        for replica in result.faulty {
            let node = replica.node.rawValue
            if replica.result == .damaged {
                services.report(.verification(.damaged(range: range, node: node)))
            } else if result.outcome == .repairing {
                let index = Int(clamping: result.logIndex)
                services.report(.verification(.diverged(range: range, node: node, logIndex: index)))
            }
        }
        guard result.outcome == .unresolved else { return }
        services.report(
            .verification(.unresolved(range: range, nodes: result.faulty.map(\.node.rawValue))))
    }
}
