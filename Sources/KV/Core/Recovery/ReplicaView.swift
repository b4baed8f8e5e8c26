import Base
import Raft

/// The state that a surviving replica reports during a recovery.
package struct ReplicaView: Equatable, Sendable {
    /// What the replica is doing.
    package enum Activity: UInt8, Sendable, WireValue {
        /// The replica is writing or applying entries, or is about to become leader.
        case busy
        case leads
        /// The replica is eligible to campaign.
        case stands
        case follows
    }

    package var range: RangeID
    package var node: NodeID
    package var replica: ReplicaID
    package var members: GroupMembers
    package var activity = Activity.follows
    package var term: UInt64
    package var applied: EntryID
    /// The last entry of each term after `applied`.
    package var termEnds: [EntryID] = []

    package init(
        range: RangeID, node: NodeID, replica: ReplicaID, members: GroupMembers, applied: EntryID
    ) {
        self.range = range
        self.node = node
        self.replica = replica
        self.members = members
        self.applied = applied
        term = applied.term
    }

    var last: EntryID { termEnds.last ?? applied }

    /// Whether the log contains `entry`, which must not precede `applied`. One leader writes all
    /// entries of a term, so a log that has one of them also has the earlier ones.
    func contains(_ entry: EntryID) -> Bool {
        applied.index == entry.index
            || termEnds.contains { $0.term == entry.term && $0.index >= entry.index }
    }

    func isUpToDate(with other: ReplicaView) -> Bool {
        (last.term, last.index) >= (other.last.term, other.last.index)
    }
}

extension ReplicaView {
    init(_ group: RangeGroup, on node: NodeID) {
        self.init(
            range: group.range, node: node, replica: group.node.id, members: group.members,
            applied: EntryID(term: group.appliedTerm, index: group.node.appliedIndex))
        term = group.node.term
        for index in stride(from: applied.index + 1, through: group.log.lastIndex, by: 1) {
            guard let term = try? group.log.term(at: index) else { break }
            if termEnds.last?.term == term { termEnds.removeLast() }
            termEnds.append(EntryID(term: term, index: index))
        }
        if group.node.role == .leader {
            activity = applied.term == term ? .leads : .busy
        } else if last != group.node.lastEntry || applied.index < group.node.committedIndex {
            activity = .busy
        } else if group.node.isPromotable {
            activity = .stands
        }
    }
}

extension GroupMembers {
    /// Whether a quorum remains without the `lost` nodes, in both halves of a joint configuration.
    func hasMajority(without lost: Set<NodeID>) -> Bool {
        configuration.voters.result { node(of: $0).map { !lost.contains($0) } } == .won
    }
}

/// The surviving replicas of one range. Decides whether the range needs recovery, and from which
/// replica.
package struct RangeSurvivors: Equatable {
    /// Sorted by node.
    let views: [ReplicaView]
    let lost: Set<NodeID>

    package init(_ views: [ReplicaView], lost: Set<NodeID>) {
        self.views = views.sorted { $0.node < $1.node }
        self.lost = lost
    }

    private var furthest: ReplicaView? { views.max { $0.applied.index < $1.applied.index } }

    /// Whether the quorum is lost in the newest known configuration.
    var lacksMajority: Bool { furthest?.members.hasMajority(without: lost) == false }

    /// Whether the quorum is lost in the configuration of every surviving replica.
    var lacksMajorityEverywhere: Bool { !views.contains { $0.members.hasMajority(without: lost) } }

    var isLed: Bool {
        views.contains { $0.activity == .leads && $0.members.hasMajority(without: lost) }
    }

    /// Whether there is no leader and no candidate could win an election among these replicas.
    package var isStuck: Bool {
        views.allSatisfy { $0.activity == .follows || $0.activity == .stands && !wouldWin($0) }
    }

    private func wouldWin(_ candidate: ReplicaView) -> Bool {
        candidate.members.configuration.voters.result { voter in
            views.contains { $0.replica == voter && candidate.isUpToDate(with: $0) }
        } == .won
    }

    /// The replica to recover from: the most up-to-date one among those that contain every entry
    /// applied by any survivor. The last term alone is not enough, because that term's entries may
    /// never have reached a quorum.
    package var bestReplica: ReplicaView? {
        guard let applied = furthest?.applied else { return nil }
        return views.filter { $0.contains(applied) }.max { !$0.isUpToDate(with: $1) }
    }

    /// The term leaps above those of all ranges, so that `RangeMap.recoveryGeneration` rises.
    func order(above highest: UInt64) -> RecoveryOrder? {
        let term = max(views.map(\.term).max() ?? 0, highest) + RecoveryLimits.termLeap
        return bestReplica.map { RecoveryOrder(bestReplica: $0, term: term) }
    }
}
