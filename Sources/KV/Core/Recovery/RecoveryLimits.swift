/// The limits of a recovery. Times are counted in election timeouts.
enum RecoveryLimits {
    /// A node that was heard within this time is not lost.
    static let silenceTimeouts = 3
    /// A request is answered within this time.
    static let surveyTimeouts = 6
    /// Replicas must not have changed for so long before anything is concluded from them: messages
    /// that were under way have arrived, and homes have opened what was cut off.
    static let stillTimeouts = 1
    /// The same for a range that has a majority of nodes, and may get votes from replicas without
    /// state or be about to be cut off another range there.
    static let patienceTimeouts = 10
    /// What workers have said of their replicas is reported for so long after they were asked.
    static let coverageTimeouts = 1
    /// Keys must have been without a range for so long, well above that, before they are given up.
    static let gapTimeouts = 3
    /// A node that is not polled for so long takes the recovery for ended.
    static let lapseTimeouts = 10
    /// A recovery that has not finished by then is given up.
    static let runTimeouts = 120

    /// An imposed entry's term is so much higher than any that is known. Failed elections never
    /// come near it, nor can the lost nodes have reached it.
    static let termLeap: UInt64 = 1 << 16
    /// Lives that a lost node may have begun without the recovered roster's knowledge.
    static let epochLeap: UInt64 = 1 << 10
}

extension ApplyPosition {
    /// Rises with each recovery of the range, in which its log may have gone back.
    package var recoveries: UInt64 { term / RecoveryLimits.termLeap }
}
