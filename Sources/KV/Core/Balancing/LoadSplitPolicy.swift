/// Splits a busy range at half of its recent load, if another loop can take one of the halves.
///
/// The load must last for the whole window, so a burst causes no split.
public struct LoadSplitPolicy: SplitPolicy {
    /// The operations per second from which a range is busy. 0 disables the policy.
    public var loadMin: Int
    /// The least time between two splits of a range.
    public var ageMin = Duration.seconds(10)
    /// A loop that works for a smaller share of the time needs no relief.
    public var utilizationMin = 0.05
    /// From this utilization on, a cluster loop that is busier than the range's loop is the limit.
    /// A split would then only divide the same load into more log entries. The value leaves room
    /// for peaks, because a split cannot be undone.
    public var clusterLoopUtilizationMax = 0.5
    /// The least share of the load that each half must get.
    public var shareMin = 0.25
    /// A wildcard SUBSCRIBE queries every `retain` range, so load creates no more of them than
    /// this.
    public var retainRangesMax = 16

    public init(loadMin: Int = 2_000) { self.loadMin = loadMin }

    public func decide(_ range: RangeStatistics) -> SplitDecision {
        guard loadMin > 0, range.sustainedLoad >= loadMin, range.age >= ageMin,
            range.loopUtilization >= utilizationMin
        else { return .keep }
        guard range.store != .retain || range.rangeCount < retainRangesMax else {
            return .postpone(reason: "load: more ranges would slow wildcard subscriptions")
        }
        guard range.clusterLoopUtilization < max(clusterLoopUtilizationMax, range.loopUtilization)
        else { return .postpone(reason: "load: the cluster loop is the limit") }
        guard let median = range.loadMedian, median.smallerShare >= shareMin else {
            return .postpone(reason: "load: no key divides it; one key may be hot")
        }
        guard range.hasSpareLoop else { return .postpone(reason: "load: no loop is spare") }
        return .split(near: median.key, reason: "load of at least \(loadMin) operations a second")
    }
}
