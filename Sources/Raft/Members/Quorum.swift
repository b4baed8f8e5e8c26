/// How a vote stands.
package enum VoteResult: Sendable {
    /// Neither side can be sure yet.
    case pending
    /// So many have refused that it cannot be won any more.
    case lost
    case won
}

/// A set decides by majority.
extension ReplicaSet {
    package var majorityCount: Int { count / 2 + 1 }

    /// The largest number that a majority has reached. `reached` answers nil for a replica that
    /// has not been heard. An empty set agrees with everything, so that a configuration with one
    /// empty half decides like the other half.
    package func agreedIndex(_ reached: (ReplicaID) -> UInt64?) -> UInt64 {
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

    /// How a vote stands. `vote` answers nil for a replica that has not voted. An empty set has
    /// won, for the reason given at `agreedIndex`.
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

/// The voters of a group. While it changes from one set to another, both must agree; otherwise
/// `outgoing` is empty.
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

    package func agreedIndex(_ reached: (ReplicaID) -> UInt64?) -> UInt64 {
        min(incoming.agreedIndex(reached), outgoing.agreedIndex(reached))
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
