/// The limits of a recovery. Times are counted in election timeouts.
package enum RecoveryLimits {
    /// A node that was heard from within this time is not considered lost.
    package static let silenceTimeouts = 3
    /// A request gets its response within this time.
    package static let surveyTimeouts = 6
    /// Replicas must be unchanged for this long before any conclusion is drawn. By then, messages
    /// in flight have arrived and home workers have opened the ranges that were split off.
    package static let stableTimeouts = 1
    /// The same wait for a range that still has a majority of its nodes. It may get votes from
    /// uninitialized replicas, or be about to be split off another range on those nodes.
    package static let patienceTimeouts = 10
    /// A worker's list of replicas stays valid for this long after the inquiry.
    package static let coverageTimeouts = 1
    /// Keys must have had no range for this long before they are declared lost. This is well above
    /// `coverageTimeouts`.
    package static let gapTimeouts = 3
    /// A node that has not been polled for this long considers the recovery finished.
    package static let lapseTimeouts = 10
    /// A recovery that has not finished by then is given up.
    package static let runTimeouts = 120

    /// A forced entry's term exceeds the highest known term by this much.
    package static var termLeap: UInt64 { ApplyPosition.termLeap }
    /// An upper bound on the epochs that a lost node may have started without the recovered node
    /// registry knowing.
    package static let epochLeap: UInt64 = 1 << 10
}

extension RangeMap {
    /// Increases with each recovery that changes any range, and with each restore.
    package var recoveryGeneration: UInt64 {
        (all.map(\.leaderTerm).max() ?? 0) / RecoveryLimits.termLeap
    }
}
