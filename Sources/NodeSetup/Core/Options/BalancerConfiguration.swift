/// The options under `cluster.balancer`. The defaults are those of the public split policies.
///
/// The numbers repeat those of `KV`, because importing it would link RocksDB into every program
/// that reads a configuration. `BalancerConfigurationTests` keeps them equal.
package struct BalancerConfiguration: Equatable, Sendable {
    /// The same as `SplitLimits.rangesPerStoreMax`.
    package static let rangesPerStoreMax = 1_024

    package var isEnabled = true
    package var splitLoad = 2_000
    package var splitBytes = 512 << 20
    package var rangesMax = 256

    package init() {}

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
            1...rangesPerStoreMax, .restart,
            "Number of ranges in a store at which automatic splitting stops."),
    ]
}
