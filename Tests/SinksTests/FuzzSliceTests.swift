import TestKit
import Testing
import fuzz

/// `make fuzz TARGET=sparkplug` runs the target for longer.
@Suite("A short fuzz run of Sparkplug")
struct FuzzSliceTests {
    @Test("a mutated Sparkplug payload is refused or becomes valid JSON", arguments: Seed.series(2))
    func sparkplug(seed: Seed) throws {
        let target = try #require(FuzzTable.all.first { $0.name == "sparkplug" })
        let found = target.feed(seed: seed.value, first: 0, count: 1_500)
        #expect(found == nil, "\(found?.failure ?? "")")
    }
}
