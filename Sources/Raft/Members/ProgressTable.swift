import Base

/// The members of a group as one replica sees them: the configuration, the progress of each, and
/// the votes of a running election.
package struct ProgressTable: ~Copyable, Sendable {
    package private(set) var configuration: GroupConfiguration
    /// By ascending id. Exactly the members of the configuration.
    package internal(set) var members: [ReplicaProgress]
    private var votes: [(id: ReplicaID, isGranted: Bool)] = []
    private let inflights: InflightWindow

    /// A new table. Everybody counts as active, or a leader could lose its quorum before a new
    /// member had a chance to speak.
    package init(
        _ configuration: GroupConfiguration, lastIndex: UInt64, inflights: InflightWindow
    ) {
        invariant(configuration.isConsistent, "inconsistent configuration \(configuration)")
        self.configuration = configuration
        self.inflights = inflights
        members = configuration.members.ids.map {
            ReplicaProgress(
                $0, next: max(lastIndex, 1), isLearner: configuration.learners.contains($0),
                isRecentlyActive: true, inflights: inflights)
        }
    }

    /// The table for another configuration: who stays keeps its progress.
    package func changed(to configuration: GroupConfiguration, lastIndex: UInt64) -> ProgressTable {
        var table = ProgressTable(configuration, lastIndex: lastIndex, inflights: inflights)
        table.votes = votes
        for slot in table.members.indices {
            guard let old = position(of: table.members[slot].id) else { continue }
            let isLearner = table.members[slot].isLearner
            table.members[slot] = members[old]
            table.members[slot].isLearner = isLearner
        }
        return table
    }

    package func position(of id: ReplicaID) -> Int? { Self.position(of: id, in: members) }

    private static func position(of id: ReplicaID, in members: [ReplicaProgress]) -> Int? {
        for slot in members.indices where members[slot].id == id { return slot }
        return nil
    }

    /// The highest index that the voters have in their logs, as far as they have answered.
    func agreedIndex() -> UInt64 {
        let members = members
        return configuration.voters.agreedIndex { id in
            Self.position(of: id, in: members).map { members[$0].match }
        }
    }

    /// The newest round of reads that a quorum has confirmed.
    func confirmedRead() -> UInt64 {
        let members = members
        return configuration.voters.agreedIndex { id in
            Self.position(of: id, in: members).map { members[$0].confirmedRead }
        }
    }

    /// Whether a quorum has been heard of since the last look.
    func hasActiveQuorum() -> Bool {
        let members = members
        return configuration.voters.result { id in
            Self.position(of: id, in: members).map { members[$0].isRecentlyActive }
        } == .won
    }
}

extension ProgressTable {
    mutating func resetVotes() { votes.removeAll(keepingCapacity: true) }

    /// The first vote of a replica counts.
    mutating func record(_ isGranted: Bool, from id: ReplicaID) {
        if vote(of: id) == nil { votes.append((id, isGranted)) }
    }

    func vote(of id: ReplicaID) -> Bool? { votes.first { $0.id == id }?.isGranted }

    func countOfVotes(granted: Bool) -> Int {
        var count = 0
        for member in members where !member.isLearner && vote(of: member.id) == granted {
            count += 1
        }
        return count
    }

    func voteResult() -> VoteResult {
        let votes = votes
        return configuration.voters.result { id in votes.first { $0.id == id }?.isGranted }
    }
}
