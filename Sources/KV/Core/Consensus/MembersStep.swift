import Base
import Raft

/// The next step that a leader takes to move its range to the requested nodes.
///
/// ```
///   node without a replica -> learner -> caught up -> voter, while departing replicas leave
///   the leader itself must leave: it first transfers leadership to a voter that stays
///   membership matches, but another leader is preferred: one transfer attempt
/// ```
/// Changes are made one at a time, each computed from the current membership. It therefore does not
/// matter which leader made the earlier changes, or whether they were made at all.
package enum MembersStep: Equatable {
    /// The membership matches the request.
    case done
    /// Wait for a change in progress, or for a replica that has not caught up.
    case wait
    case change(ConfigurationChange)
    case handOver(ReplicaID)
    /// Transfer leadership to the preferred leader. This is the last step.
    case preferLeader(ReplicaID)

    /// `lost` are the replicas that their nodes no longer have. `hasLog` says whether a replica is
    /// currently receiving the log; it is false for a node that is down. The `unfit` replicas
    /// receive it too, and may vote, but lead only if no other can.
    package static func next(
        of members: GroupMembers, towards reconfiguration: ReconfigureRequest, lost: Set<ReplicaID>,
        leader: ReplicaID, unfit: [ReplicaID] = [], hasLog: (ReplicaID) -> Bool
    ) -> MembersStep {
        let configuration = members.configuration
        if reconfiguration.voters.isEmpty { return .done }
        if configuration.voters.isJoint { return .wait }
        func alive(_ node: NodeID) -> ReplicaID? {
            members.replica(on: node).flatMap { lost.contains($0) ? nil : $0 }
        }
        let withoutReplica = (reconfiguration.voters + reconfiguration.learners).filter {
            alive($0) == nil
        }
        if !withoutReplica.isEmpty { return join(withoutReplica, members, lost) }

        let voters = reconfiguration.voters.compactMap(alive)
        let learners = reconfiguration.learners.compactMap(alive).filter { !voters.contains($0) }
        func mayVote(_ replica: ReplicaID) -> Bool { hasLog(replica) || unfit.contains(replica) }
        let promoted = voters.filter { !configuration.voters.incoming.contains($0) }
        guard promoted.allSatisfy(mayVote) else { return .wait }
        var changes = promoted.map { ReplicaChange(.addVoter, $0) }
        let leaving = configuration.members.ids.filter {
            !voters.contains($0) && !learners.contains($0)
        }
        let demoted = learners.filter { configuration.voters.incoming.contains($0) }
        // A majority of the remaining voters must be able to lead. A node that is waiting for its
        // snapshot cannot even vote.
        let isAble = voters.count(where: mayVote) * 2 > voters.count
        if !isAble, (leaving + demoted).contains(where: configuration.voters.incoming.contains) {
            return changes.isEmpty ? .wait : .change(ConfigurationChange(changes))
        }
        if leaving.contains(leader) || demoted.contains(leader) {
            let present = voters.filter(configuration.voters.incoming.contains)
            let transferee = present.first(where: hasLog) ?? present.first(where: unfit.contains)
            if let transferee { return .handOver(transferee) }
        } else {
            changes += leaving.map { ReplicaChange(.remove, $0) }
            changes += demoted.map { ReplicaChange(.addLearner, $0) }
        }
        if !changes.isEmpty { return .change(ConfigurationChange(changes)) }
        let preferred = reconfiguration.leader.flatMap(alive).flatMap {
            voters.contains($0) ? $0 : nil
        }
        guard let preferred, preferred != leader, hasLog(preferred) else { return .done }
        return .preferLeader(preferred)
    }

    /// Adds a new replica for each node without one, and removes any lost replica of that node.
    private static func join(
        _ nodes: [NodeID], _ members: GroupMembers, _ lost: Set<ReplicaID>
    ) -> MembersStep {
        var changes: [ReplicaChange] = []
        var context = ByteWriter(capacity: 16 * nodes.count)
        var last = members.lastReplica.rawValue
        for node in nodes {
            if let old = members.replica(on: node), lost.contains(old) {
                changes.append(ReplicaChange(.remove, old))
            }
            last += 1
            changes.append(ReplicaChange(.addLearner, ReplicaID(last)))
            context.append(bigEndian: last)
            context.append(bigEndian: node.rawValue)
        }
        return .change(ConfigurationChange(changes, context: context.array))
    }
}
