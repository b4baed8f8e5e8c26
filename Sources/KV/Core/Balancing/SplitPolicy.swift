/// Decides when a range is split. The leader of each range asks the policy after every interval
/// with load or other changes, and about twice a minute otherwise.
///
/// The policy is called on worker loops, on several at once. It must return at once: it must not
/// block, take a lock or do I/O. Give every node the same policy.
///
/// Whatever the policy returns, the balancer makes one change at a time, does nothing while it is
/// paused, stops at `cluster.balancer.rangesMax`, and waits before it retries a split that failed.
/// `PresplitPolicy` is an example.
public protocol SplitPolicy: Sendable {
    func decide(_ range: RangeStatistics) -> SplitDecision
}

/// The result of a `SplitPolicy`. A reason is a few words for the log.
public enum SplitDecision: Equatable, Sendable {
    /// The range needs no split.
    case keep
    /// The range needs relief, but a split would not help now. The reason is logged.
    case postpone(reason: String)
    /// Split at the first possible key at or after `near`. Nil means the middle of the stored data.
    case split(near: [UInt8]?, reason: String)
}
