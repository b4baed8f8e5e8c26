import Base
import Broker
import NodeRuntime
import Testing

@Suite("When freed memory returns to the kernel")
struct MemoryTrimPolicyTests {
    private func limits(_ mebibytes: Int) -> NodeLimits {
        var limits = NodeLimits()
        limits.memory = mebibytes << 20
        return limits
    }

    /// The measurements, in MiB and one second apart, that cause a trim.
    private func trims(limit: Int, _ uses: [Int], isShort: Bool = false) -> [Int] {
        var policy = MemoryTrimPolicy()
        var now = Instant.zero
        return uses.filter { used in
            now = now + .seconds(1)
            return policy.shouldTrim(used: used << 20, limits(limit), isShort: isShort, now: now)
        }
    }

    @Test("a trim comes halfway between the lowest use and the high mark")
    func halfway() {
        #expect(trims(limit: 1_000, [400, 590, 610, 420, 600, 620]) == [610, 620])
    }

    @Test("a steady use, a large limit and no limit cause no trim")
    func noTrim() {
        #expect(trims(limit: 1_000, [790, 795, 790, 799]).isEmpty)
        #expect(trims(limit: 16_000, [100, 900, 100, 900]).isEmpty)
        #expect(trims(limit: 0, [100, 9_000]).isEmpty)
    }

    @Test("a shortage causes a trim every two seconds")
    func shortage() {
        #expect(trims(limit: 1_000, [900, 901, 902, 903, 904], isShort: true) == [900, 902, 904])
    }

    @Test("only a node with little room is measured more often")
    func tightness() {
        #expect(MemoryTrimPolicy.isTight(used: 140 << 20, limits(256)))
        #expect(!MemoryTrimPolicy.isTight(used: 140 << 20, limits(1_000)))
        #expect(!MemoryTrimPolicy.isTight(used: 140 << 20, limits(0)))
    }
}
