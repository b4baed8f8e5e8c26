import Base

/// Describes a range: its part of the key space, its replicas and its leader.
///
/// A range is split or merged only through its own log, which increments `boundaryVersion`. Of two
/// overlapping descriptors, the one with the higher boundary version is newer.
package struct RangeDescriptor: Equatable, Sendable {
    package var id: RangeID
    package var bounds: KeyBounds
    /// Increases with every split and merge, starting at 1. Both halves of a split get their
    /// parent's version plus one.
    package var boundaryVersion: UInt64
    /// Increases with every change of voters or learners, starting at 1.
    package var configurationVersion: UInt64
    /// Term of the leader named here.
    package var leaderTerm: UInt64
    /// Node and home worker of the leader; nil while there is none.
    package var leader: WorkerAddress?
    package var voters: [NodeID]
    package var learners: [NodeID]

    package init(
        id: RangeID, bounds: KeyBounds, boundaryVersion: UInt64 = 1,
        configurationVersion: UInt64 = 1, leaderTerm: UInt64 = 1, leader: WorkerAddress?,
        voters: [NodeID], learners: [NodeID] = []
    ) {
        self.id = id
        self.bounds = bounds
        self.boundaryVersion = boundaryVersion
        self.configurationVersion = configurationVersion
        self.leaderTerm = leaderTerm
        self.leader = leader
        self.voters = voters
        self.learners = learners
    }
}
