import Base

/// The limits of splits and leadership transfers.
package enum SplitLimits {
    /// A store with this many ranges is not split further. The descriptors of all stores then
    /// still fit in one message (`RangeLimits.descriptorsPerMessage`).
    package static let rangesPerStoreMax = 1_024
    /// The records, owners, topics or routes that a split examines in one turn. Moving a session
    /// takes about 4 µs, and a request to another range of the loop needs a dozen turns.
    package static let stepsPerTurn = 256
    /// A split that has not been applied within this time ends with an unknown outcome.
    package static let splitTimeMax: Duration = .seconds(10)
    /// A transfer is attempted at this interval, at most `transferAttemptsMax` times.
    package static let transferRepeat: Duration = .milliseconds(500)
    package static let transferAttemptsMax = 4
    /// How long the last attempt may take. Raft abandons a transfer after one election timeout.
    package static let transferTimeMax: Duration = .seconds(2)
    /// The most outcomes that wait to be collected on one worker. The oldest are dropped.
    package static let outcomesMax = 4_096

    /// The number of a range that is created at run time. Initial ranges have small numbers. This
    /// one has bit 52 set and 52 random bits, so that a JSON number represents it exactly.
    package static func rangeNumber(from random: UInt64) -> UInt64 {
        random & (1 << 52 - 1) | 1 << 52
    }
}
