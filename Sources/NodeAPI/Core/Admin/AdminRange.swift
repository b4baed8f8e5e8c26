import Base
import KV

/// A range, as known to the node that handled the request.
package struct AdminRange: Equatable, Sendable, WireRecord {
    /// The size and load of a range, as its leader last reported them.
    package struct Usage: Equatable, Sendable {
        package var bytes: Int
        package var keys: Int
        /// Operations per second.
        package var load: Int

        package init(bytes: Int, keys: Int, load: Int) {
            self.bytes = bytes
            self.keys = keys
            self.load = load
        }
    }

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
    /// Nil until a leader has reported.
    package var usage: Usage?

    package init(
        id: RangeID, bounds: KeyBounds, boundaryVersion: UInt64, leader: NodeID? = nil,
        voters: [NodeID], learners: [NodeID], liveVoters: Int, dependableVoters: Int,
        homeLoop: WorkerIndex? = nil, usage: Usage? = nil
    ) {
        self.id = id
        self.bounds = bounds
        self.boundaryVersion = boundaryVersion
        self.leader = leader
        self.voters = voters
        self.learners = learners
        self.liveVoters = liveVoters
        self.dependableVoters = dependableVoters
        self.homeLoop = homeLoop
        self.usage = usage
    }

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

    package static var blank: Self {
        Self(
            id: .blank, bounds: .all, boundaryVersion: 0, voters: [], learners: [], liveVoters: 0,
            dependableVoters: 0)
    }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&id)
        wire.bytes32(&bounds.start)
        wire.bytes32(&bounds.end)
        wire.field(&boundaryVersion)
        wire.field(&leader)
        wire.field(&voters)
        wire.field(&learners)
        wire.number(&liveVoters, .u8)
        wire.number(&dependableVoters, .u8)
        wire.field(&homeLoop)
        wire.optional(&usage, blank: Usage(bytes: 0, keys: 0, load: 0)) { wire, usage in
            wire.field(&usage.bytes)
            wire.field(&usage.keys)
            wire.field(&usage.load)
        }
    }
}
