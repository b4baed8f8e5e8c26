/// What a `SplitPolicy` knows about one range. The range's leader measures it.
///
/// Load is in operations per second. An operation is a query, a message that bypasses the log, or a
/// command. A command that changes several keys counts once for each.
public struct RangeStatistics: Equatable, Sendable {
    /// The stores whose ranges can be split.
    public enum Store: Sendable {
        /// Routes from topic filters to receivers.
        case dist
        /// Persistent sessions and their queues. A key begins with a two-byte hash.
        case inbox
        /// Retained messages. A key begins with a two-byte hash.
        case retain
    }

    /// The key that divides the recent load of a range most evenly.
    public struct LoadMedian: Equatable, Sendable {
        /// The first key of the upper half.
        public var key: [UInt8]
        /// The share of the load on the quieter side of `key`, from 0 to 0.5.
        public var smallerShare: Double

        public init(key: [UInt8], smallerShare: Double) {
            self.key = key
            self.smallerShare = smallerShare
        }
    }

    public var store: Store
    /// The number of ranges in the store.
    public var rangeCount = 1
    /// The first key of the range.
    public var startKey: [UInt8] = []
    /// The first key after the range, or nil for the last range of the store.
    public var endKey: [UInt8]?
    /// The stored bytes.
    public var bytes = 0
    /// The part of `bytes` that the largest queue holds, which no split can divide.
    public var largestKeyBytes = 0
    /// The stored sessions, routes or retained messages.
    public var keys = 0
    /// The mean load over the sliding window.
    public var load = 0
    /// The load in the quietest interval of the window. It is 0 until a whole window has been
    /// measured since the range was last split.
    public var sustainedLoad = 0
    /// Nil if too few keys were sampled, or if no split would separate them.
    public var loadMedian: LoadMedian?
    /// The time since the range was last split, or since this replica was opened on its loop.
    public var age = Duration.zero
    /// The share of the last interval that the leader's loop spent working, from 0 to 1.
    public var loopUtilization = 0.0
    /// The share of a core that the cluster loop of the leader's node uses, from 0 to 1. That loop
    /// replicates all ranges of the node.
    public var clusterLoopUtilization = 0.0
    /// Whether the cluster has a loop that leads much less load than this range has, and that no
    /// other busy range needs.
    public var hasSpareLoop = false

    public init(store: Store) { self.store = store }
}
