import Testing
import fuzz

@Suite("Short run of the gossip fuzz target")
struct FuzzSliceTests {
    @Test("a short run of the fuzz target finds no failure")
    func slice() throws {
        let target = try #require(FuzzTable.all.first { $0.name == "gossip" })
        #expect(target.feed(seed: 1, first: 0, count: 2_000)?.failure == nil)
    }
}
