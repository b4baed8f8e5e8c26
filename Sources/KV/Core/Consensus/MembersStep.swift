import Base
import Raft

/// What a leader does next so that certain nodes replicate its range.
///
/// ```
///  a node without a replica -> learner -> has the log -> voter, while those who are to go leave
///  the leader itself is to go: first it hands over to one who stays
///  all are as wished, and another is to lead: it is asked to, once
/// ```
/// One change at a time, each from what the group is now: so it does not matter who led when the
/// earlier ones were made, nor whether they were.
package enum MembersStep: Equatable {
    /// The group is as wished.
    case done
    /// For a change under way, or for somebody whom the log does not reach.
    case wait
    case change(ConfigurationChange)
    case handOver(ReplicaID)
    /// Nothing else is left to do.
    case favour(ReplicaID)

    /// `lost`: replicas that their nodes no longer have. `hasLog`: whom the log reaches
    /// now; a node that is down is not among them.
    package static func next(
        of members: GroupMembers, towards reconfiguration: ReconfigureRequest, lost: Set<ReplicaID>,
        leader: ReplicaID, hasLog: (ReplicaID) -> Bool
    ) -> MembersStep {
        let configuration = members.configuration
        if reconfiguration.voters.isEmpty { return .done }
        if configuration.voters.isJoint { return .wait }
        func alive(_ node: NodeID) -> ReplicaID? {
            members.replica(on: node).flatMap { lost.contains($0) ? nil : $0 }
        }
        let homeless = (reconfiguration.voters + reconfiguration.learners).filter {
            alive($0) == nil
        }
        if !homeless.isEmpty { return join(homeless, members, lost) }

        let voters = reconfiguration.voters.compactMap(alive)
        let learners = reconfiguration.learners.compactMap(alive).filter { !voters.contains($0) }
        let risen = voters.filter { !configuration.voters.incoming.contains($0) }
        guard risen.allSatisfy(hasLog) else { return .wait }
        var changes = risen.map { ReplicaChange(.addVoter, $0) }
        let leaving = configuration.members.ids.filter {
            !voters.contains($0) && !learners.contains($0)
        }
        let fallen = learners.filter { configuration.voters.incoming.contains($0) }
        // Of those who stay a majority must be able to lead: a node that waits for its snapshot
        // cannot even vote.
        let isAble = voters.count(where: hasLog) * 2 > voters.count
        if !isAble, (leaving + fallen).contains(where: configuration.voters.incoming.contains) {
            return changes.isEmpty ? .wait : .change(ConfigurationChange(changes))
        }
        if leaving.contains(leader) || fallen.contains(leader) {
            let transferee = voters.first {
                configuration.voters.incoming.contains($0) && hasLog($0)
            }
            if let transferee { return .handOver(transferee) }
        } else {
            changes += leaving.map { ReplicaChange(.remove, $0) }
            changes += fallen.map { ReplicaChange(.addLearner, $0) }
        }
        if !changes.isEmpty { return .change(ConfigurationChange(changes)) }
        let favourite = reconfiguration.leader.flatMap(alive).flatMap {
            voters.contains($0) ? $0 : nil
        }
        guard let favourite, favourite != leader, hasLog(favourite) else { return .done }
        return .favour(favourite)
    }

    /// New replicas for nodes without one, in place of those that were lost there.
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
