import KV

extension BalancerOptions {
    /// Options with which the balancer acts within a short simulation and under its light load.
    package static func eager(splitLoad: Int = 100, splitBytes: Int = 0) -> BalancerOptions {
        var options = BalancerOptions()
        options.interval = .milliseconds(200)
        options.rangesMax = 6
        options.busyLoad = 50
        var policy = StandardSplitPolicy(
            load: LoadSplitPolicy(loadMin: splitLoad), size: SizeSplitPolicy(bytesMax: splitBytes))
        policy.load.ageMin = .seconds(1)
        policy.size.ageMin = .seconds(1)
        // A simulated turn takes no time.
        policy.load.utilizationMin = 0
        options.policy = policy
        return options
    }
}
