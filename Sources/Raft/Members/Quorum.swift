/// The state of a vote.
package enum VoteResult: Sendable {
    /// The outcome is still undecided.
    case pending
    /// So many voters have rejected that the vote can no longer be won.
    case lost
    case won
}

/// Majority quorum calculations.
extension ReplicaSet {
    package var majorityCount: Int { count / 2 + 1 }

    /// Returns the highest index that a majority has reached. `reached` returns nil for a replica
    /// that has not responded. An empty set agrees with any index, so that a joint configuration
    /// with one empty half behaves like its other half.
    package func quorumIndex(_ reached: (ReplicaID) -> UInt64?) -> UInt64 {
        if ids.isEmpty { return .max }
        return withUnsafeTemporaryAllocation(of: UInt64.self, capacity: ids.count) { sorted in
            for (position, id) in ids.enumerated() {
                let index = reached(id) ?? 0
                var slot = position
                while slot > 0, sorted[slot - 1] < index {
                    sorted.initializeElement(at: slot, to: sorted[slot - 1])
                    slot -= 1
                }
                sorted.initializeElement(at: slot, to: index)
            }
            return sorted[majorityCount - 1]
        }
    }

    /// Tallies a vote. `vote` returns nil for a replica that has not voted. An empty set always
    /// wins, for the reason given at `quorumIndex`.
    package func result(_ vote: (ReplicaID) -> Bool?) -> VoteResult {
        if ids.isEmpty { return .won }
        var granted = 0
        var missing = 0
        for id in ids {
            switch vote(id) {
            case true?: granted += 1
            case false?: break
            case nil: missing += 1
            }
        }
        if granted >= majorityCount { return .won }
        return granted + missing >= majorityCount ? .pending : .lost
    }
}

/// The voters of a group. During a joint configuration, decisions need a majority of both sets.
/// Otherwise `outgoing` is empty.
package struct JointQuorum: Equatable, Sendable {
    package var incoming: ReplicaSet
    package var outgoing: ReplicaSet

    package init(incoming: ReplicaSet = ReplicaSet(), outgoing: ReplicaSet = ReplicaSet()) {
        self.incoming = incoming
        self.outgoing = outgoing
    }

    package var isJoint: Bool { !outgoing.isEmpty }
    package var all: ReplicaSet { isJoint ? incoming.union(outgoing) : incoming }

    package func contains(_ id: ReplicaID) -> Bool {
        incoming.contains(id) || outgoing.contains(id)
    }

    package func quorumIndex(_ reached: (ReplicaID) -> UInt64?) -> UInt64 {
        min(incoming.quorumIndex(reached), outgoing.quorumIndex(reached))
    }

    package func result(_ vote: (ReplicaID) -> Bool?) -> VoteResult {
        switch (incoming.result(vote), outgoing.result(vote)) {
        case (.lost, _), (_, .lost): .lost
        case (.won, .won): .won
        case (.pending, _), (_, .pending): .pending
        }
    }
}

extension JointQuorum: CustomStringConvertible {
    package var description: String { isJoint ? "\(incoming)&&\(outgoing)" : "\(incoming)" }
}
