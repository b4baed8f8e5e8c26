import KV
import NodeSetup
import Testing

@Suite("Balancer configuration")
struct BalancerConfigurationTests {
    @Test("the options have the defaults and the limit of the balancer")
    func optionsMatchBalancer() {
        let options = BalancerConfiguration()
        #expect(options.splitLoad == LoadSplitPolicy().loadMin)
        #expect(options.splitBytes == SizeSplitPolicy().bytesMax)
        #expect(options.rangesMax == BalancerOptions().rangesMax)
        #expect(BalancerConfiguration.rangesPerStoreMax == SplitLimits.rangesPerStoreMax)
    }
}
