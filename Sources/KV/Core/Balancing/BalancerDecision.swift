import Base

/// One decision of the balancer, with the numbers behind it and its outcome.
package struct BalancerDecision: Equatable, Sendable, WireRecord {
    /// What the balancer decided to do.
    package enum Action: UInt8, Sendable, CaseIterable, WireValue {
        case split = 1
        case transferLeader = 2
        case moveHome = 3
        /// A range needs relief, but a split would not help.
        case postponeSplit = 4

        package var name: String {
            switch self {
            case .split: "split"
            case .transferLeader: "transferLeader"
            case .moveHome: "moveHome"
            case .postponeSplit: "postponeSplit"
            }
        }
    }

    package var time: WallTime
    package var action: Action
    package var range: RangeID
    /// The loop that decided. It was the home of the replica.
    package var source: WorkerAddress
    /// The destination of a move. For a leader, only the node is meaningful.
    package var target: WorkerAddress?
    /// Why, in a few words. At most `BalancerLimits.textBytesMax` are sent to other loops.
    package var reason: String
    /// "done", "started" for a home, "kept" for a postponed split, or why the change failed.
    package var outcome = ""
    /// The range's operations per second, stored bytes and keys.
    package var load = 0
    package var bytes = 0
    package var keys = 0
    /// For a move, what was compared at its source and target: operations per second, or numbers of
    /// ranges. For a split, the load expected in the busier and in the quieter half.
    package var sourceAmount = 0
    package var targetAmount = 0

    package init(
        time: WallTime, action: Action, range: RangeID, source: WorkerAddress, reason: String
    ) {
        self.time = time
        self.action = action
        self.range = range
        self.source = source
        self.reason = reason
    }

    package static var blank: Self {
        Self(time: .zero, action: .split, range: .blank, source: .blank, reason: "")
    }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&time)
        wire.field(&action)
        wire.field(&range)
        wire.field(&source)
        wire.lenientOptional(&target)
        wire.shortText(&reason)
        wire.shortText(&outcome)
        wire.amount(&load)
        wire.amount(&bytes)
        wire.amount(&keys)
        wire.amount(&sourceAmount)
        wire.amount(&targetAmount)
    }
}
