/// The limits and fixed thresholds of the balancer.
package enum BalancerLimits {
    /// The intervals in a meter's sliding window.
    package static let windowIntervals = 3
    /// The most keys that a meter keeps per interval, and the bytes that it keeps of each.
    package static let samplesMax = 64
    package static let sampleBytesMax = 256
    /// The fewest sampled keys from which a split key is chosen.
    package static let samplesMin = 24
    /// An idle loop reports and asks the policy once in this many intervals.
    package static let idleIntervals = 15
    /// A replica stays on its loop, and a leader on its node, for at least this many intervals.
    /// Nothing moves until the node registry has been unchanged for as long.
    package static let settleIntervals = 5
    /// After a change of a range has failed, the range is left alone for this many intervals. The
    /// time doubles with each further failure, `backoffDoublingsMax` times at most.
    package static let backoffIntervals = 5
    package static let backoffDoublingsMax = 8
    /// A postponed split of one range is logged at most once in this many intervals.
    package static let postponeLogIntervals = 150
    /// A report counts for decisions for this many intervals: more than two idle reports.
    package static let reportLifeIntervals = 2 * idleIntervals + settleIntervals
    /// The first worker collects reports for this fraction of an interval before it passes them on.
    package static let relaysPerInterval = 8
    /// How long a leader stays where an operator has put it.
    package static let operatorHold: Duration = .seconds(600)
    /// The most operators' transfers that a loop remembers.
    package static let holdsMax = 4_096
    /// A move by load needs a target with at most this share of the source's load, and a gap
    /// between the two of at least this multiple of the range's load.
    package static let targetLoadShareMax = 0.8
    package static let loadGapMin = 1.25
    /// A smaller change of a loop's utilization, in thousandths, is not reported by itself.
    package static let utilizationNoise = 100
    /// A loop is spare for a range if it leads less than the range's load divided by this number,
    /// and works for less than `spareUtilizationMax` thousandths of the time.
    package static let spareLoadDivisor = 4
    package static let spareUtilizationMax = 900
    /// The most decisions that a loop remembers.
    package static let decisionsMax = 64
    /// The most bytes of a decision's reason or outcome on the wire.
    package static let textBytesMax = 128
    /// The most loops whose reports a loop keeps, and the most replicas in one report.
    package static let loopsMax = 16_384
    package static let replicasPerReport = 16_384
    /// The cap on a reported amount, which keeps sums over all ranges from overflowing.
    package static let amountMax = 1 << 44
}
