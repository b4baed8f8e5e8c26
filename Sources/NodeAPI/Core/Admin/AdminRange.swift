import Base
import KV

/// A range, as known to the node that handled the request.
package struct AdminRange: Equatable, Sendable {
    package var id: RangeID
    package var bounds: KeyBounds
    package var boundaryVersion: UInt64
    package var leader: NodeID?
    package var voters: [NodeID]
    package var learners: [NodeID]
    /// How many of the voters are reachable.
    package var liveVoters: Int
    /// How many of those are also serving, up to date and able to store more.
    package var dependableVoters: Int
    /// The leader's home loop. Nil if it is not known.
    package var homeLoop: WorkerIndex?
    /// The size and load that the leader last reported, if any.
    package var usage: ClusterLoad.Entry?

    /// The name used in the log and in readiness reports, such as `inbox range 3`.
    package var name: String { "\(id.store) range \(id.number)" }

    package var hasMajority: Bool { 2 * liveVoters > voters.count }

    package var toleratedFailures: Int {
        Self.toleratedFailures(alive: dependableVoters, of: voters.count)
    }

    /// How many more voters can fail without losing the quorum. Also 0 if the quorum is already
    /// lost.
    package static func toleratedFailures(alive: Int, of voters: Int) -> Int {
        max(alive - (voters / 2 + 1), 0)
    }
}
