import Base
import Raft

/// Retires a replica whose state differs from the majority's.
///
/// To Raft this is a node that has failed permanently: the replica's ID is never used again, so no
/// vote or acknowledgement is withdrawn. The leader then adds a new replica on this node, which
/// starts from a snapshot.
extension ConsensusMachine {
    /// Takes the next step. The home worker repeats the request until the replica is gone.
    func retireDiverged(_ message: VerificationMessage) {
        guard case .retire(let report) = message, let group = groups[report.range],
            report.faulty.contains(where: { $0.id == group.node.id }),
            !group.members.configuration.voters.isJoint
        else { return }
        // The replicas that agree must be able to replace this one without its vote.
        let voters = group.members.voters
        let sound = report.agreeing.filter {
            voters.contains($0)
                && (peers.mayLead($0, electionTicks: options.electionTicks)
                    || tolerableUnfitness(of: $0) != nil)
        }
        guard 2 * sound.count > voters.count else { return }
        if group.node.role == .leader {
            // Try the next node after each election timeout.
            let node = sound[peers.ticks / options.electionTicks % sound.count]
            guard let transferee = group.members.replica(on: node) else { return }
            group.reconfiguration = nil
            group.node.wake()
            group.node.transferLeader(to: transferee)
            return markDirty(group)
        }
        // First send the entries known to be committed to the home worker: one of them may split
        // the range.
        settle(group)
        retire(group)
        // The leader of an idle range sends nothing, so it would not notice until the next write.
        for node in sound {
            sendReplicaGone(
                group.range, group.node.id, to: WorkerAddress(node: node, worker: .consensus))
        }
    }
}
