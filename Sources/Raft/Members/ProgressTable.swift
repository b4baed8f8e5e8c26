import Base

/// One replica's view of its group: the configuration, each member's progress, and the votes of the
/// current election.
package struct ProgressTable: ~Copyable, Sendable {
    package private(set) var configuration: GroupConfiguration
    /// Exactly the members of the configuration, in ascending order of id.
    package internal(set) var members: [ReplicaProgress]
    private var votes: [(id: ReplicaID, isGranted: Bool)] = []
    private let inflights: InflightWindow

    /// Creates a table in which every member counts as recently active. Otherwise a leader could
    /// lose its quorum before a new member had a chance to respond.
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

    /// Returns the table for a new configuration. Members that remain keep their progress.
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

    /// The highest index that a quorum of voters has acknowledged.
    func quorumIndex() -> UInt64 {
        let members = members
        return configuration.voters.quorumIndex { id in
            Self.position(of: id, in: members).map { members[$0].match }
        }
    }

    /// The latest read round that a quorum has confirmed.
    func confirmedRead() -> UInt64 {
        let members = members
        return configuration.voters.quorumIndex { id in
            Self.position(of: id, in: members).map { members[$0].confirmedRead }
        }
    }

    /// Whether a quorum has been active since the last quorum check.
    func hasActiveQuorum() -> Bool {
        let members = members
        return configuration.voters.result { id in
            Self.position(of: id, in: members).map { members[$0].isRecentlyActive }
        } == .won
    }
}

extension ProgressTable {
    mutating func resetVotes() { votes.removeAll(keepingCapacity: true) }

    /// Records a vote. Only a replica's first vote counts.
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
