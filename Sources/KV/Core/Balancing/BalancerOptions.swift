/// The options of the balancer on one node.
package struct BalancerOptions: Sendable {
    /// Whether this node's loops split and move ranges. They measure and report load in any case.
    package var isEnabled = true
    package var policy: any SplitPolicy = StandardSplitPolicy()
    /// The balancer does not split a store that has this many ranges.
    package var rangesMax = 256
    /// The length of one interval of the meters. The times in `BalancerLimits` are multiples of it.
    package var interval = Duration.seconds(2)
    /// A range with at least this many operations per second is spread by load, any other by count.
    package var busyLoad = 100
    /// Returns the thousandths of a core that the node's cluster loop uses. Called on any loop.
    package var measureClusterLoop: @Sendable () -> Int = { 0 }

    package init() {}

    var settleTime: Duration { interval * BalancerLimits.settleIntervals }
    var relayDelay: Duration { interval / BalancerLimits.relaysPerInterval }
}
