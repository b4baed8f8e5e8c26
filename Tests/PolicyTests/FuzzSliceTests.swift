import TestKit
import Testing
import fuzz

/// Runs a few iterations of each file parser's fuzz target. `make fuzz-files` runs them for longer.
@Suite("Short fuzz runs of the file parsers")
struct FuzzSliceTests {
    @Test(
        "mutated files load or give a clear error",
        arguments: ["rules", "mosquitto-acl", "bans", "passwords", "api-keys", "mosquitto-db"],
        Seed.series(2))
    func slice(target: String, seed: Seed) throws {
        let target = try #require(FuzzTable.all.first { $0.name == target })
        let found = target.feed(seed: seed.value, first: 0, count: 1_500)
        #expect(found == nil, "\(found?.failure ?? "")")
    }
}
