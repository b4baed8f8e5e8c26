import KV

/// The options under `cluster.balancer`.
package struct BalancerConfiguration: Equatable, Sendable {
    package var isEnabled = true
    package var splitLoad = LoadSplitPolicy().loadMin
    package var splitBytes = SizeSplitPolicy().bytesMax
    package var rangesMax = BalancerOptions().rangesMax

    package init() {}

    /// The options for a node, with the built-in policies.
    package var options: BalancerOptions {
        var options = BalancerOptions()
        options.isEnabled = isEnabled
        options.policy = StandardSplitPolicy(
            load: LoadSplitPolicy(loadMin: splitLoad), size: SizeSplitPolicy(bytesMax: splitBytes))
        options.rangesMax = rangesMax
        return options
    }

    static let rows: [OptionRow<Configuration>] = [
        .flag(
            "cluster.balancer.enabled", \.cluster.balancer.isEnabled, .restart,
            "Let this node split the ranges that it leads, hand them to less busy nodes, and move "
                + "replicas between its loops. Also applies to a single node."),
        .integer(
            "cluster.balancer.splitLoad", \.cluster.balancer.splitLoad, 0...100_000_000,
            zero: "never", .restart,
            "Operations per second from which a range is split, if another loop has room for one "
                + "half. A stored message counts at least once for each receiver."),
        .bytes(
            "cluster.balancer.splitBytes", \.cluster.balancer.splitBytes, 0...(1 << 40),
            zero: "never", .restart, "Size above which a range is split."),
        .integer(
            "cluster.balancer.rangesMax", \.cluster.balancer.rangesMax,
            1...SplitLimits.rangesPerStoreMax, .restart,
            "Number of ranges in a store at which automatic splitting stops."),
    ]
}
