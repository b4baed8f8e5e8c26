/// A decision of the balancer, with the numbers behind it. Its stored properties are the fields of
/// the event.
public struct BalancerEvent: Equatable, Sendable {
    /// "split", "postponeSplit", "transferLeader" or "moveHome".
    public var action: String
    public var range: String
    public var reason: String
    /// "done", "started" for a home, "kept" for a postponed split, or why the change failed.
    public var outcome: String
    /// The node or loop that the range was on, and the one that it moves to. `target` is empty
    /// unless the action is a move.
    public var source: String
    public var target: String
    /// The range's operations per second, stored bytes and keys.
    public var load: Int
    public var bytes: Int
    public var keys: Int
    /// For a move, the load or the number of ranges at its source and target. For a split by load,
    /// the load expected in the busier and in the quieter half. Otherwise 0.
    public var sourceAmount: Int
    public var targetAmount: Int

    public init(
        action: String, range: String, reason: String, outcome: String, source: String,
        target: String, load: Int, bytes: Int, keys: Int, sourceAmount: Int, targetAmount: Int
    ) {
        self.action = action
        self.range = range
        self.reason = reason
        self.outcome = outcome
        self.source = source
        self.target = target
        self.load = load
        self.bytes = bytes
        self.keys = keys
        self.sourceAmount = sourceAmount
        self.targetAmount = targetAmount
    }
}
