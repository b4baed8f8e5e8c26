/// A group's members and their roles.
///
/// Invariants: no learner is a voter in either half. A voter that is being demoted to a learner
/// stays in `learnersNext` while it is still in the outgoing half. Outside a joint configuration,
/// `learnersNext` is empty and `leavesAutomatically` is false.
package struct GroupConfiguration: Equatable, Sendable {
    package var voters: JointQuorum
    /// Replicas that receive the log but do not count towards a quorum.
    package var learners: ReplicaSet
    /// Outgoing voters that become learners when the joint configuration is left.
    package var learnersNext: ReplicaSet
    /// Whether the leader leaves the joint configuration as soon as it can.
    package var leavesAutomatically: Bool

    package init(
        voters: JointQuorum = JointQuorum(), learners: ReplicaSet = ReplicaSet(),
        learnersNext: ReplicaSet = ReplicaSet(), leavesAutomatically: Bool = false
    ) {
        self.voters = voters
        self.learners = learners
        self.learnersNext = learnersNext
        self.leavesAutomatically = leavesAutomatically
    }

    /// Creates a group's initial configuration.
    package init(voters: [ReplicaID], learners: [ReplicaID] = []) {
        self.init(
            voters: JointQuorum(incoming: ReplicaSet(voters)), learners: ReplicaSet(learners))
    }

    /// Whether a single voter forms the quorum.
    package var isSingleton: Bool { voters.incoming.count == 1 && !voters.isJoint }

    /// All replicas that receive the log: voters and learners.
    package var members: ReplicaSet { voters.all.union(learners) }

    /// Whether the invariants hold. A configuration from an external source must be checked before
    /// it is used.
    package var isConsistent: Bool {
        guard learners.isDisjoint(with: voters.all), !voters.all.contains(.none),
            !learners.contains(.none), learnersNext.isDisjoint(with: voters.incoming),
            learnersNext.ids.allSatisfy(voters.outgoing.contains)
        else { return false }
        if voters.isJoint { return !voters.incoming.isEmpty }
        return !leavesAutomatically && (!voters.incoming.isEmpty || learners.isEmpty)
    }
}

extension GroupConfiguration: CustomStringConvertible {
    package var description: String {
        var text = "voters=\(voters)"
        if !learners.isEmpty { text += " learners=\(learners)" }
        if !learnersNext.isEmpty { text += " learners_next=\(learnersNext)" }
        if leavesAutomatically { text += " autoleave" }
        return text
    }
}
