/// Why a configuration change is invalid. The configuration stays unchanged, identically on every
/// replica.
package enum ConfigurationError: Error, Equatable {
    case alreadyJoint
    case notJoint
    case simpleChangeWhileJoint
    case noVoterToStartFrom
    case noVoterLeft
    case severalVotersAtOnce
}

extension ConfigurationError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .alreadyJoint: "config is already joint"
        case .notJoint: "can't leave a non-joint config"
        case .simpleChangeWhileJoint: "can't apply simple config change in joint config"
        case .noVoterToStartFrom: "can't make a zero-voter config joint"
        case .noVoterLeft: "removed all voters"
        case .severalVotersAtOnce: "more than one voter changed without entering joint config"
        }
    }
}

/// Membership changes (Raft thesis, section 4.3). They modify only the incoming half of the voters.
extension GroupConfiguration {
    package func applying(
        _ change: ConfigurationChange
    ) throws(ConfigurationError) -> GroupConfiguration {
        if change.leavesJoint { return try leavingJoint() }
        if change.entersJoint {
            return try enteringJoint(
                change.changes, leavesAutomatically: change.transition != .jointExplicit)
        }
        return try changingOne(change.changes)
    }

    /// Enters a joint configuration: `(1 2 3)` becomes `(changed)&&(1 2 3)`.
    package func enteringJoint(
        _ changes: [ReplicaChange], leavesAutomatically: Bool
    ) throws(ConfigurationError) -> GroupConfiguration {
        if voters.isJoint { throw .alreadyJoint }
        if voters.incoming.isEmpty { throw .noVoterToStartFrom }
        var changed = self
        changed.voters.outgoing = voters.incoming
        try changed.make(changes)
        changed.leavesAutomatically = leavesAutomatically
        return changed
    }

    /// Leaves a joint configuration: `(1 2 3)&&(old)` becomes `(1 2 3)`.
    package func leavingJoint() throws(ConfigurationError) -> GroupConfiguration {
        if !voters.isJoint { throw .notJoint }
        return GroupConfiguration(
            voters: JointQuorum(incoming: voters.incoming), learners: learners.union(learnersNext))
    }

    /// Applies a simple change, which adds or removes at most one voter. Every majority of the old
    /// set then overlaps every majority of the new set.
    package func changingOne(
        _ changes: [ReplicaChange]
    ) throws(ConfigurationError) -> GroupConfiguration {
        if voters.isJoint { throw .simpleChangeWhileJoint }
        var changed = self
        try changed.make(changes)
        if voters.incoming.countOfDifferences(to: changed.voters.incoming) > 1 {
            throw .severalVotersAtOnce
        }
        return changed
    }

    private mutating func make(_ changes: [ReplicaChange]) throws(ConfigurationError) {
        // The state machine cancels a change by setting its replica to `.none`.
        for change in changes where change.replica != .none {
            switch change.kind {
            case .addVoter: makeVoter(change.replica)
            case .addLearner: makeLearner(change.replica)
            case .remove: remove(change.replica)
            case .update: break
            }
        }
        if voters.incoming.isEmpty { throw .noVoterLeft }
    }

    private mutating func makeVoter(_ id: ReplicaID) {
        learners.remove(id)
        learnersNext.remove(id)
        voters.incoming.insert(id)
    }

    private mutating func makeLearner(_ id: ReplicaID) {
        if learners.contains(id) { return }
        remove(id)
        if voters.outgoing.contains(id) {
            learnersNext.insert(id)
        } else {
            learners.insert(id)
        }
    }

    private mutating func remove(_ id: ReplicaID) {
        voters.incoming.remove(id)
        learners.remove(id)
        learnersNext.remove(id)
    }
}
