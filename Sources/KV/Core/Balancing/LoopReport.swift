import Base

/// The load of one loop and of the replicas homed on it, as that loop last measured it.
package struct LoopReport: Equatable, Sendable, WireRecord {
    /// One replica. Reports to other nodes list only leaders.
    package struct Replica: Equatable, Sendable, WireRecord {
        package var range: RangeID
        /// The leader's term. If two loops claim to lead a range, the higher term is right.
        package var term: UInt64 = 0
        package var isLeader = false
        /// Whether the loop would now transfer the leadership, and move the replica's home.
        package var canTransfer = false
        package var canMoveHome = false
        /// Operations per second over the sliding window.
        package var load = 0
        package var bytes = 0
        package var keys = 0
        /// Empty unless the replica is the leader.
        package var voters: [NodeID] = []

        package init(range: RangeID) { self.range = range }

        package static var blank: Self { Self(range: .blank) }

        package mutating func code(_ wire: inout Wire) {
            wire.field(&range)
            wire.field(&term)
            let flags = wire.flags()
            wire.flag(&isLeader, flags[1])
            wire.flag(&canTransfer, flags[2])
            wire.flag(&canMoveHome, flags[4])
            wire.amount(&load)
            wire.amount(&bytes)
            wire.amount(&keys)
            wire.nodes(&voters)
        }
    }

    package var loop: WorkerAddress
    package var epoch: LivenessEpoch
    /// The share of the last interval that the loop spent working, in thousandths.
    package var utilization = 0
    /// Whether the loop is waiting for a split or a transfer that its balancer has started.
    package var isChanging = false
    /// Whether a replica is moving from or to the loop.
    package var isMovingHome = false
    package var replicas: [Replica] = []

    package init(loop: WorkerAddress, epoch: LivenessEpoch) {
        self.loop = loop
        self.epoch = epoch
    }

    /// Whether the reports differ by more than the noise in an idle loop's utilization.
    func differs(from other: LoopReport) -> Bool {
        var other = other
        if abs(other.utilization - utilization) < BalancerLimits.utilizationNoise {
            other.utilization = utilization
        }
        return other != self
    }

    /// The load of the ranges that the loop leads.
    package var ledLoad: Int { replicas.reduce(0) { $0 + ($1.isLeader ? $1.load : 0) } }

    package static var blank: Self { Self(loop: .blank, epoch: LivenessEpoch(0)) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&loop)
        wire.field(&epoch)
        wire.number(&utilization, .u16)
        let flags = wire.flags()
        wire.flag(&isChanging, flags[1])
        wire.flag(&isMovingHome, flags[2])
        replicas = Array(replicas.prefix(BalancerLimits.replicasPerReport))
        wire.list(&replicas, .u16, atMost: BalancerLimits.replicasPerReport)
    }
}
