import KV
import NodeSetup

extension BalancerConfiguration {
    /// The options for a node, with the built-in policies.
    package var options: BalancerOptions {
        var options = BalancerOptions()
        options.isEnabled = isEnabled
        options.policy = StandardSplitPolicy(
            load: LoadSplitPolicy(loadMin: splitLoad), size: SizeSplitPolicy(bytesMax: splitBytes))
        options.rangesMax = rangesMax
        return options
    }
}
